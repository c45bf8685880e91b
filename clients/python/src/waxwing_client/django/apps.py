"""The application for `INSTALLED_APPS`."""

from django.apps import AppConfig


class WaxwingConfig(AppConfig):
    """Provides `{% load waxwing %}` and the commands for `manage.py`."""

    name = "waxwing_client.django"
    label = "waxwing"

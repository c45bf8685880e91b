"""The application for `INSTALLED_APPS`."""

from django.apps import AppConfig


class WaxwingConfig(AppConfig):
    """Provides `{% load waxwing %}` and `manage.py waxwing_worker`."""

    name = "waxwing_client.django"
    label = "waxwing"

"""The application for `INSTALLED_APPS`."""

from django.apps import AppConfig


class WaxwingConfig(AppConfig):
    """Makes the template tags available: `{% load waxwing %}`."""

    name = "waxwing_client.django"
    label = "waxwing"

import os
import time

from django.core.management import call_command
from django.core.signals import request_finished
from django.core.wsgi import get_wsgi_application
from django.db import connections
from django.dispatch import receiver
from django.utils.module_loading import import_string

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "config.settings")
application = get_wsgi_application()

import_string("teams.jobs.end_interrupted_answers")()  # Models load only after the line above.
connections.close_all()  # Gunicorn's processes must not share a connection.
next_cleaning = 0.0


@receiver(request_finished)
def clean_uploads(**_: object) -> None:
    """Delete the files of unsaved forms once an hour. A job could run on a host without them."""
    global next_cleaning
    if time.monotonic() >= next_cleaning:
        next_cleaning = time.monotonic() + 3600
        call_command("waxwing_clean_uploads")

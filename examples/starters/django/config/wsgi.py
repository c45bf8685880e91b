import os
import time
from threading import Lock, Thread

from django.core.management import call_command
from django.core.signals import request_finished
from django.core.wsgi import get_wsgi_application
from django.db import connections
from django.dispatch import receiver

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "config.settings")
application = get_wsgi_application()

# Models load only after the line above.
from teams.jobs import end_interrupted_answers, repeat_removals  # noqa: E402
from teams.models import Removal  # noqa: E402

end_interrupted_answers()
connections.close_all()  # Gunicorn's processes must not share a connection.
next_cleaning = 0.0
repeating = Lock()


@receiver(request_finished)
def clean_uploads(**_: object) -> None:
    """Delete the files of unsaved forms once an hour. A job could run on a host without them."""
    global next_cleaning
    if time.monotonic() >= next_cleaning:
        next_cleaning = time.monotonic() + 3600
        call_command("waxwing_clean_uploads")


@receiver(request_finished)
def watch_removals(**_: object) -> None:
    """Make a logout hold if the nodes were down. A page that reconnects causes a request."""
    if not repeating.locked() and Removal.objects.exists() and repeating.acquire(blocking=False):
        Thread(target=repeat_until_confirmed, daemon=True).start()


def repeat_until_confirmed() -> None:
    try:
        while Removal.objects.exists():
            repeat_removals()
            connections.close_all()  # The requests need the connections that `serve` counts.
            time.sleep(1)
    finally:
        repeating.release()
        connections.close_all()

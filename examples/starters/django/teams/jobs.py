"""Work in the background. A worker runs a job until it succeeds, so it may run twice."""

import logging
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from django.conf import settings
from django.db import connection, transaction
from waxwing_client import WaxwingError
from waxwing_client.django import Output, client, current_job, job, publish, publish_in_transaction

from .models import Answer, Card, Removal, Report, Stage, Team

log = logging.getLogger(__name__)


@job()
@transaction.atomic
def welcome(team: int, user: int) -> None:
    """Add a card for a new member."""
    joined = Team.objects.select_for_update().get(pk=team)
    if member := joined.members.filter(pk=user).first():
        card = {"team": joined, "author": member, "title": f"Say hello to {member}"}
        if not Card.objects.filter(**card).exists():
            Card.objects.create(**card)
            publish_in_transaction("board", namespace=joined.namespace)


@job()
def report(team: int) -> None:
    """A long job. After a deployment, the next worker starts it again."""
    for step in range(settings.REPORT_SECONDS):
        current_job().progress(100 * step // settings.REPORT_SECONDS)  # raises if it should stop
        time.sleep(1)  # stands for slow work
    save_summary(team)


def save_summary(team: int) -> None:
    cards = Card.objects.filter(team=team)
    counts = (f"{cards.filter(stage=it).count()} {it.label.lower()}" for it in Stage)
    Report.objects.filter(team=team).update(summary=", ".join(counts))


@job()
def answer(id: int) -> None:
    """Stream an answer to its page. A second attempt replaces the text of the first."""
    running = Answer.objects.filter(id=id, running=True)
    if not (row := running.first()):
        return
    text = ""
    with Output(row.topic, namespace=row.team.namespace) as output:
        try:
            for count, word in enumerate(ask_model(row.question)):
                text += word
                # A word is saved before it is shown, so "Stop" takes none away.
                if not running.update(text=text):
                    return  # The user has clicked "Stop".
                output.text(word)
                output.progress(min(count / 60, 1))
        except Exception:
            running.update(running=False, failed=True)
            raise
        running.update(running=False)  # The part renders at the end of the block.


def end_interrupted_answers() -> None:
    """With SQLite, answers run in the server, and no worker repeats them after a restart."""
    if connection.vendor == "sqlite":
        for row in Answer.objects.filter(running=True):
            Answer.objects.filter(id=row.pk).update(running=False, failed=True)
            publish(row.topic, namespace=row.team.namespace)


def ask_model(question: str) -> Iterator[str]:
    """A stand-in for a language model."""
    yield f"You asked: {question}."
    for number in range(1, 61):
        time.sleep(0.1)
        yield f" {number}"


@contextmanager
def ending_access(user: int, namespaces: list[str]) -> Iterator[None]:
    """Commit a block that ends a user's access, and end the user's open parts in the namespaces."""
    with transaction.atomic():
        yield
        now = time.time()
        times = {"created": now, "due": now + 5}  # `repeat_removals` leaves 5 s to this request.
        removals = [Removal.objects.create(user=user, namespace=it, **times) for it in namespaces]
    send_removals(removals)


def repeat_removals() -> None:
    send_removals(list(Removal.objects.filter(due__lte=time.time()).order_by("due")[:20]))


def send_removals(removals: list[Removal]) -> None:
    with ThreadPoolExecutor(20) as pool:  # Each removal takes up to a second.
        calls = [pool.submit(client().remove, it.user, namespace=it.namespace) for it in removals]
    for removal, call in zip(removals, calls, strict=True):
        row = Removal.objects.filter(id=removal.pk)
        what = f"the removal of user {removal.user} from {removal.namespace}"
        try:
            if nodes := call.result():
                log.warning("%s have not confirmed %s", nodes, what)
                # Each removal makes the user's newer pages reconnect, so the pauses double.
                pause = 10 + time.time() - removal.created
                row.update(due=time.time() + pause)
            else:
                row.delete()
        except WaxwingError as error:
            log.error("%s waits: %s", what, error)
            row.update(due=time.time())

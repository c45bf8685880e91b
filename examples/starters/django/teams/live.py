"""The live parts of a team's page. Each team has its own namespace, so all use the same topic."""

from typing import Any

from django.contrib.auth.models import User
from django.core.exceptions import PermissionDenied
from django.db import connection, transaction
from waxwing_client import WaxwingError
from waxwing_client.django import FormData, Live, client, event, job_topic, publish_in_transaction

from . import jobs
from .forms import CardForm
from .models import Card, Report, Stage

UNFINISHED = ("scheduled", "ready", "running")


class TeamPart(Live):
    team: int  # from the tag {% live %}; users can't change it

    def member(self) -> User:
        """A page can stay open after its user has left the team, so each write checks."""
        if user := User.objects.filter(pk=self.user, is_active=True, teams=self.team).first():
            return user
        raise PermissionDenied


class NewCard(TeamPart):
    """Each page has its own form, with the typed text as the state."""

    template = "teams/new_card.html"
    draft: FormData = FormData()

    def form(self) -> CardForm:
        return self.draft.bind(CardForm)

    @event
    def check(self, form: FormData) -> None:
        self.draft = form

    @event
    def recover(self, form: FormData) -> None:
        """The page sends its form after a lost connection. An empty one needs no error."""
        self.draft = form if form.get("title") else FormData()

    @event
    def add(self, form: FormData) -> None:
        author, self.draft = self.member(), form
        if (card := self.form()).is_valid():
            with transaction.atomic():
                Card.objects.create(team_id=self.team, author=author, **card.cleaned_data)
                publish_in_transaction("board")
            self.draft = FormData()


class Board(TeamPart):
    """All members see the same board, so a change costs one render for each node."""

    template = "teams/board.html"
    topics = ("board",)
    track = "board"
    shared = True

    def columns(self) -> list[tuple[Stage, list[Card]]]:
        cards = Card.objects.filter(team=self.team).select_related("author").order_by("-id")[:300]
        return [(stage, [it for it in cards if it.stage == stage]) for stage in Stage]

    @event
    def move(self, card: int, stage: Stage) -> None:
        self.member()
        with transaction.atomic():
            Card.objects.filter(team=self.team, id=card).update(stage=stage)
            publish_in_transaction("board")

    @event
    def delete(self, card: int) -> None:
        self.member()
        with transaction.atomic():
            Card.objects.filter(team=self.team, id=card).delete()
            publish_in_transaction("board")


class TeamReport(TeamPart, name="Report"):
    """Follows a job. Each change of its progress or status renders the part again."""

    template = "teams/report.html"
    job: int | None = None

    def get_topics(self) -> list[str]:
        return [job_topic(self.job)] if self.job else []

    def report(self) -> dict[str, Any]:
        try:
            job = self.read_job()
        except WaxwingError:  # The page also loads while no node runs.
            job = {}
        if job.get("status") in UNFINISHED:
            return {"text": "Building the report…", "percent": job["progress"] or 0}
        if job.get("status") == "failed":
            return {"text": "The report has failed."}
        summary = Report.objects.filter(team=self.team).values_list("summary", flat=True).first()
        return {"text": summary or "No report yet."}

    def read_job(self) -> dict[str, Any]:
        try:
            return client().read_job(self.job, namespace=self.namespace) if self.job else {}
        except WaxwingError as error:
            if error.code != "not_found":  # The job was cancelled, or has ended long ago.
                raise
            return {}

    @event
    def build(self) -> None:
        self.member()
        with transaction.atomic():
            report, _ = Report.objects.select_for_update().get_or_create(team_id=self.team)
            self.job = report.job  # Another member may have started a job.
            if connection.vendor != "postgresql":  # SQLite can't store jobs.
                jobs.save_summary(self.team)
            elif self.read_job().get("status") not in UNFINISHED:
                self.job = report.job = jobs.report.enqueue(team=self.team)
                report.save()

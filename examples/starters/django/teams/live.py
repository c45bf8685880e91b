"""The live parts of a team's page. Each team has its own namespace, with its own topics."""

from functools import cached_property
from typing import Any

from django.contrib.auth.models import User
from django.core.exceptions import PermissionDenied
from django.db import connection, transaction
from waxwing_client import WaxwingError
from waxwing_client.django import (
    FormData,
    FormErrors,
    Live,
    Refused,
    Upload,
    client,
    close_dialog,
    event,
    flash,
    job_topic,
    publish_in_transaction,
    start_work,
)

from . import jobs
from .forms import CardForm, ProfileForm, QuestionForm
from .models import Answer, Card, Profile, Removal, Report, Stage

UNFINISHED = ("scheduled", "ready", "running")
PHOTO = Upload(max_size=1_000_000, types=["image/png", "image/jpeg"])


class TeamPart(Live):
    team: int  # from the tag {% live %}; users can't change it

    def member(self) -> User:
        """A page can stay open after its user has left the team, so each write checks."""
        self.refuse_if_removed()
        if user := User.objects.filter(pk=self.user, is_active=True, teams=self.team).first():
            return user
        raise PermissionDenied

    def render(self) -> str:
        self.refuse_if_removed()
        return super().render()

    def refuse_if_removed(self) -> None:
        """Refuse a page from before a removal that nodes may lack. It then requests new tokens."""
        if issued := (self.info or {}).get("issued"):  # A shared render has no user and no info.
            removals = Removal.objects.filter(user=self.user, namespace=self.namespace)
            if removals.filter(created__gte=issued).exists():
                raise Refused("token_expired", "reload the page")


class NewCard(TeamPart):
    """The browser holds the typed text, and the state holds the errors."""

    template = "teams/new_card.html"
    errors: FormErrors = FormErrors()

    @event
    def check(self, form: FormData) -> None:
        self.errors.check(form, CardForm)

    @event
    def recover(self, form: FormData) -> None:
        """The page sends its form after a lost connection. An empty one needs no error."""
        self.errors.check(form if form.get("title") else FormData(), CardForm)

    @event
    def add(self, form: FormData) -> None:
        author = self.member()
        if card := self.errors.check(form, CardForm):
            with transaction.atomic():
                Card.objects.create(team_id=self.team, author=author, **card.cleaned_data)
                publish_in_transaction("board")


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


class UserProfile(TeamPart, name="Profile", uploads={"photo": PHOTO}):
    """A form in a dialog, with a password and an upload."""

    template = "teams/profile.html"
    errors: FormErrors = FormErrors()

    def profile(self) -> Profile | None:
        return Profile.objects.filter(user=self.user).defer("photo").first()

    @event
    def check(self, form: FormData) -> None:
        self.member()
        self.errors.check(form, ProfileForm)

    @event
    def save(self, form: FormData) -> None:
        user = self.member()
        if valid := self.errors.check(form, ProfileForm, user=user):
            values = {"about": valid.cleaned_data["about"]}
            if photo := valid.cleaned_data["photo"]:  # The upload is deleted after this event.
                values |= {"photo": photo.read(), "photo_name": photo.name}
            Profile.objects.update_or_create(user=user, defaults=values)
            close_dialog("profile-dialog")
            flash("Profile saved.", "success")


class Assistant(TeamPart):
    """Shows the user's newest answer. A job appends the words without a render."""

    template = "teams/assistant.html"
    errors: FormErrors = FormErrors()

    @cached_property
    def answer(self) -> Answer | None:
        return Answer.objects.filter(team=self.team, user=self.user).last()

    def get_topics(self) -> list[str]:
        return [self.answer.topic] if self.answer else []

    @event
    def ask(self, form: FormData) -> None:
        user = self.member()
        if valid := self.errors.check(form, QuestionForm):
            answer = Answer(team_id=self.team, user=user, **valid.cleaned_data)
            try:
                with transaction.atomic():
                    self.stop()
                    answer.save()
                    start_work(jobs.answer, id=answer.pk)
            except WaxwingError:  # With SQLite, the work starts after the commit.
                Answer.objects.filter(id=answer.pk).update(running=False, failed=True)
                raise

    @event
    def stop(self) -> None:
        answers = Answer.objects.filter(team=self.team, user=self.member(), running=True)
        answers.update(running=False)

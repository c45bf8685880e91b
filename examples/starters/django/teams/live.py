"""The live parts of a team's page. Each team has its own namespace, with its own topics."""

from functools import cached_property
from typing import Any
from urllib.parse import urlencode
from uuid import uuid4

from django.contrib.auth.models import User
from django.core.exceptions import PermissionDenied
from django.db import connection, transaction
from django.db.models import F, QuerySet
from django.db.models.functions import Lower
from django.http import QueryDict
from django.urls import reverse
from waxwing_client import WaxwingError
from waxwing_client.django import (
    Component,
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
    keep_form,
    publish_in_transaction,
    reset_form,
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

    def change_card(self, id: int, **values: Any) -> None:
        self.member()
        with transaction.atomic():
            Card.objects.filter(team=self.team, id=id).update(**values)
            publish_in_transaction("board")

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
    def add(self, form: FormData) -> None:
        author = self.member()
        if card := self.errors.check(form, CardForm):
            with transaction.atomic():
                Card.objects.create(team_id=self.team, author=author, **card.cleaned_data)
                publish_in_transaction("board")


class Board(TeamPart):
    """Members with the same search share a render, so a change costs one for each node."""

    template = "teams/board.html"
    topics = ("board",)
    track = "board"
    shared = True
    q: str = ""
    sort: str = ""

    def on_url(self, q: str = "", sort: str = "") -> None:
        self.q, self.sort = q[:80].replace("\0", ""), sort[:10]

    def link_query(self) -> str:
        """A link to a card keeps the search and the order."""
        query = urlencode([it for it in (("q", self.q), ("sort", self.sort)) if it[1]])
        return query and f"?{query}"

    def columns(self) -> list[tuple[Stage, list[Card]]]:
        found = Card.objects.filter(team=self.team, title__icontains=self.q)
        order = [Lower("title"), "-id"] if self.sort == "title" else ["-id"]
        cards = found.select_related("assignee").order_by(*order)[:300]
        return [(stage, [it for it in cards if it.stage == stage]) for stage in Stage]

    @event
    def search(self, form: FormData) -> None:
        self.patch(q=form.get("q") or None, merge=True, replace=True)  # The order stays.


class Editor(Component):
    """A card of the board, with a form for its title. The state of each row is its own."""

    template = "teams/editor.html"
    card: Card
    href: str
    is_open: bool = False
    errors: FormErrors = FormErrors()

    @event
    def toggle(self) -> None:
        self.is_open = not self.is_open
        self.errors.clear()

    @event
    def save(self, form: FormData) -> None:
        if valid := self.errors.check(form, CardForm):
            self.is_open = False
            self.call_parent("change_card", id=self.card.pk, **valid.cleaned_data)


class Picker(Component):
    """An autocomplete. It calls the parent's method `on_choose` with the id of an option."""

    template = "teams/picker.html"
    label: str
    options: Any  # pairs of an id and a name
    on_choose: str
    text: str = ""

    def matches(self) -> list[tuple[int, str]]:
        return [it for it in self.options if self.text.lower() in it[1].lower()][:5]

    @event
    def search(self, form: FormData) -> None:
        self.text = form.get("text", "")[:80]
        keep_form()

    @event
    def choose(self, id: int) -> None:
        self.text = ""
        reset_form()
        self.call_parent(self.on_choose, id=id)


class Pane(TeamPart):
    """The open card, with the members who view it. The path of the page names the card."""

    template = "teams/pane.html"
    topics = ("board",)
    track = "card:{id}"
    id: int
    stages = Stage.choices

    def card(self) -> Card | None:
        cards = Card.objects.filter(team=self.team, id=self.id).select_related("author", "assignee")
        return cards.annotate(photo_key=F("assignee__profile__photo_key")).first()

    def members(self) -> QuerySet:
        return User.objects.filter(teams=self.team).order_by("id").values_list("id", "username")

    @event
    def move(self, stage: Stage) -> None:
        self.change_card(self.id, stage=stage)

    @event
    def assign(self, id: int = 0) -> None:
        self.change_card(self.id, assignee=User.objects.filter(teams=self.team, id=id).first())

    @event
    def delete(self, query: QueryDict) -> None:
        self.member()
        with transaction.atomic():
            Card.objects.filter(team=self.team, id=self.id).delete()
            publish_in_transaction("board")
        self.close(query)

    @event
    def close(self, query: QueryDict) -> None:
        self.navigate(f"{reverse('team', args=[self.team])}?{query.urlencode()}".rstrip("?"))


class TeamReport(TeamPart, name="Report"):
    """Follows a job. Each change of its progress or status renders the part again."""

    template = "teams/report.html"

    @cached_property
    def row(self) -> Report:
        return Report.objects.filter(team=self.team).first() or Report()

    def get_topics(self) -> list[str]:
        return ["report", job_topic(self.row.job)] if self.row.job else ["report"]

    def report(self) -> dict[str, Any]:
        try:
            job = self.read_job(self.row.job)
        except WaxwingError:  # The page also loads while no node runs.
            job = {}
        if job.get("status") in UNFINISHED:
            return {"text": "Building the report…", "percent": job["progress"] or 0}
        if job.get("status") == "failed":
            return {"text": "The report has failed."}
        return {"text": self.row.summary or "No report yet."}

    def read_job(self, id: int | None) -> dict[str, Any]:
        try:
            return client().read_job(id, namespace=self.namespace) if id else {}
        except WaxwingError as error:
            if error.code != "not_found":  # The job was cancelled, or has ended long ago.
                raise
            return {}

    @event
    def build(self) -> None:
        self.member()
        with transaction.atomic():
            report, _ = Report.objects.select_for_update().get_or_create(team_id=self.team)
            if connection.vendor != "postgresql":  # SQLite can't store jobs.
                jobs.save_summary(self.team)
            elif self.read_job(report.job).get("status") not in UNFINISHED:
                report.job = jobs.report.enqueue(team=self.team)
                report.save()
            publish_in_transaction("report")  # The other windows then follow the job.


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
                values |= {"photo": photo.read(), "photo_type": photo.content_type}
                values["photo_key"] = uuid4()
            with transaction.atomic():
                Profile.objects.update_or_create(user=user, defaults=values)
                publish_in_transaction("board")  # Open cards show the photo.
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
        return [f"assistant:{self.user}", *([self.answer.topic] if self.answer else [])]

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
        publish_in_transaction(f"assistant:{self.user}")  # for the user's other windows

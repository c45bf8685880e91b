"""The live parts of a team's page. Each team has its own namespace, so all use the same topic."""

from django.contrib.auth.models import User
from django.core.exceptions import PermissionDenied
from django.db import transaction
from waxwing_client.django import FormData, Live, event, publish_in_transaction

from .forms import CardForm
from .models import Card, Stage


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

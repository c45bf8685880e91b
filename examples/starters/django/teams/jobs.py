"""Work in the background. The nodes call a job until it succeeds, so it may run twice."""

from django.db import transaction
from waxwing_client.django import job, publish_in_transaction

from .models import Card, Team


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

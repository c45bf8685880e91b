from uuid import uuid4

from django.conf import settings
from django.db import models
from django.urls import reverse


class Team(models.Model):
    name = models.CharField(max_length=60)
    members = models.ManyToManyField(settings.AUTH_USER_MODEL, related_name="teams")
    invitation = models.UUIDField(default=uuid4, unique=True)

    def get_absolute_url(self) -> str:
        return reverse("team", args=[self.pk])

    @property
    def namespace(self) -> str:
        """The tenant in Waxwing. It has its own topics, and its own list of who is online."""
        return f"team-{self.pk}"


class Removal(models.Model):
    """Ends a user's open parts in a namespace. The row stays until all nodes have confirmed."""

    user = models.BigIntegerField(db_index=True)  # no foreign key, so it outlives the account
    namespace = models.TextField()
    created = models.FloatField()  # Unix time
    due = models.FloatField()  # Unix time of the next attempt


class Stage(models.IntegerChoices):
    TO_DO = 0, "To do"
    DOING = 1
    DONE = 2


class Card(models.Model):
    team = models.ForeignKey(Team, models.CASCADE)
    author = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)
    assignee = models.ForeignKey(
        settings.AUTH_USER_MODEL, models.SET_NULL, null=True, related_name="+"
    )
    title = models.CharField(max_length=80)
    stage = models.IntegerField(choices=Stage, default=Stage.TO_DO)


class Report(models.Model):
    team = models.OneToOneField(Team, models.CASCADE, primary_key=True)
    job = models.BigIntegerField(null=True)  # the last job that was enqueued for it
    summary = models.TextField(default="")


class Profile(models.Model):
    user = models.OneToOneField(settings.AUTH_USER_MODEL, models.CASCADE, primary_key=True)
    about = models.TextField(default="")
    photo = models.BinaryField(null=True)
    photo_type = models.TextField(default="")
    photo_key = models.UUIDField(null=True)  # Each photo has a new address, so pages load it.


class Answer(models.Model):
    team = models.ForeignKey(Team, models.CASCADE)
    user = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)
    question = models.TextField()
    text = models.TextField(default="")
    running = models.BooleanField(default=True)
    failed = models.BooleanField(default=False)

    @property
    def topic(self) -> str:
        """Only parts that name this topic receive the streamed text."""
        return f"lv:answer:{self.pk}"

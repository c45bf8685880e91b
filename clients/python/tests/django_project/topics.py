"""The topics with state of the project. Only the handler's search imports this module."""

from __future__ import annotations

from django.core.exceptions import PermissionDenied
from django.db import connection

from waxwing_client.django import event
from waxwing_client.state import StateTopic


class Tally(StateTopic, pattern="tally:*"):
    total: int = 0

    @event
    def add(self, number: int, table: bool = False) -> None:
        """Refuse a negative number, and fail for 0."""
        if table:
            with connection.cursor() as cursor:
                cursor.execute("INSERT INTO tallies VALUES (%s)", [number])
        if number < 0:
            raise PermissionDenied
        self.total += 60 // number

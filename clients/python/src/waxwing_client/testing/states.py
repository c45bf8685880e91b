"""Runs the classes of topics with state in memory, with a clock that only the test moves."""

from __future__ import annotations

from collections import deque
from datetime import datetime, timedelta, timezone
from itertools import count
from typing import Any

from .._json import dumps
from ..errors import WaxwingError
from ..handlers import Effect, _call
from ..http import Http
from ..model import EventReply, StoredState
from ..state import Refused, _find, _refusal, _run

_Row = dict[str, Any]

#: How many further events one event can cause without a delay, as in a node.
_CAUSED_MAX = 1000
_NO_DELAY = timedelta(milliseconds=100)
_ONCE_KEPT = timedelta(hours=24)


class States:
    """States, timers and replies, each by namespace and topic. `client` receives the effects."""

    def __init__(self, client: Http) -> None:
        self.now = datetime.now(timezone.utc).replace(microsecond=0)
        self._client = client
        self._ids = count(1)
        self._states: dict[tuple[str, str], StoredState] = {}
        #: The time, the event, and how many timers without a delay have led to it.
        self._timers: dict[tuple[str, str, str], tuple[datetime, _Row, int]] = {}
        self._replies: dict[tuple[str, str, str], tuple[datetime, EventReply]] = {}

    def read(self, namespace: str, topic: str) -> StoredState:
        return self._states.get((namespace, topic), StoredState(None, 0))

    def delete(self, namespace: str, topic: str) -> None:
        self._states.pop((namespace, topic), None)
        self._timers = {
            key: it for key, it in self._timers.items() if key[:2] != (namespace, topic)
        }

    def send(self, namespace: str, topic: str, row: _Row, caused: int = 0) -> EventReply:
        """Run an event, and then all events that it causes. Return its reply."""
        waiting, replies = deque([(topic, row)]), list[EventReply]()
        while waiting:
            if caused + len(replies) > _CAUSED_MAX:
                text = f"one event has caused more than {_CAUSED_MAX} others"
                raise WaxwingError(text, hint="end the loop, or use a timer of 100 ms or more")
            topic, row = waiting.popleft()
            reply, effects = self._handle(namespace, topic, row)
            replies.append(reply)
            for effect in effects:
                if effect["type"] == "send":
                    waiting.append((effect["topic"], effect | {"type": "event", "from": topic}))
                else:
                    self._apply(namespace, topic, effect, caused + len(replies))
        return replies[0]

    def advance(self, seconds: float) -> None:
        end = self.now + timedelta(seconds=seconds)
        while due := [key for key, it in self._timers.items() if it[0] <= end]:
            key = min(due, key=lambda key: self._timers[key][0])
            time, row, caused = self._timers.pop(key)
            self.now = max(self.now, time)
            self.send(key[0], key[1], row | {"due": round(time.timestamp() * 1000)}, caused)
        self.now = end

    def _handle(self, namespace: str, topic: str, row: _Row) -> tuple[EventReply, list[Effect]]:
        once = (namespace, topic, row.get("once", ""))
        if once in self._replies and self.now < self._replies[once][0]:
            return self._replies[once][1], []
        cls, stored, id = _find(topic), self.read(namespace, topic), next(self._ids)
        if cls is None:
            hint = "import the module that defines its class"
            raise WaxwingError(f"no StateTopic matches {topic!r}", code="no_state", hint=hint)
        call = {"type": "event", **row, **vars(stored), "namespace": namespace, "topic": topic}
        call |= {"id": f"event_{id}", "time": round(self.now.timestamp() * 1000), "attempt": 1}
        try:
            answer = _run(cls, _call(call))
        except Refused as error:
            answer = _refusal(error)
        if "state" in answer:
            version = 0 if answer["state"] is None else stored.version + 1
            stored = self._states[namespace, topic] = StoredState(answer["state"], version)
        reply = EventReply(id, answer["status"], answer["response"], stored.version)
        if "once" in row:
            self._replies[once] = self.now + _ONCE_KEPT, reply
        return reply, answer.get("effects", [])

    def _apply(self, namespace: str, topic: str, effect: Effect, caused: int) -> None:
        if effect["type"] == "publish":
            topic, data = effect.get("topic") or topic, dumps(effect["payload"])
            self._client.publish(topic, data, event=effect["event"], namespace=namespace)
        elif effect["type"] == "job":
            row = {name: it for name, it in effect.items() if name not in ("type", "queue")}
            self._client._add_job(effect["queue"], row, namespace)
        elif effect["type"] == "timer":
            key = (namespace, topic, effect["event"])
            self._timers.pop(key, None)
            if "run_at" in effect:
                time = datetime.fromisoformat(effect["run_at"])
            elif effect["after"] is not None:
                time = self.now + timedelta(seconds=effect["after"])
            else:
                return
            self._timers[key] = time, effect, caused if time < self.now + _NO_DELAY else 0

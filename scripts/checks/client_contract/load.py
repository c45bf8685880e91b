"""Steady load between a gateway on the node a and a backend on b, and the account of its messages.

The load runs in rounds, and waits are counted in rounds. A round lasts until another connection has
made a round trip between the nodes, and until nodes and drivers have no work for a processor. So a
busy machine has longer rounds, but the same waits. A rush does not wait for the processors.
"""

from __future__ import annotations

import contextlib
import socket
import time
from collections import deque
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from nodes import Failed, Node, wait_until

from .run import PATIENCE, Answer, Client, Run

#: In each step of a round, a user arrives, one leaves, and both drivers publish.
STEPS, STEP_SECONDS = 4, 0.02
#: The gateway's publishes in a step: up to 2,000 and 10,000 a second.
STEADY, RUSH = 40, 200
USERS = 40


def is_idle(pid: int) -> bool:
    """Whether no thread of the process runs, or waits for a processor."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        threads = Path(f"/proc/{pid}/task").iterdir()
        return not any(b") R " in (thread / "stat").read_bytes() for thread in threads)
    return True


@dataclass
class Flow:
    """Numbered messages. A driver that replaces a disconnected one follows it in the list."""

    topic: str
    senders: list[Client]
    receivers: list[Client]
    sent: int = 0

    def send(self, count: int) -> Answer:
        self.sent += count
        return self.senders[-1].begin(f"stream {self.topic} {self.sent - count} {count}")

    def reached(self) -> int:
        """The number of messages up to the latest that has arrived."""
        latest = self.receivers[-1].by_word["message"][-RUSH:]
        return max((int(it.split()[2]) + 1 for it in latest if f" {self.topic} " in it), default=0)

    def reports(self, start: str) -> list[str]:
        return [event for sender in self.senders for event in sender.events(start)]

    def failures(self) -> dict[int, str]:
        """The error of each publish that has failed."""
        parts = (it.partition(" ") for it in self.reports(f"failed {self.topic}"))
        return {int(number): code for number, _, code in parts}

    def received(self) -> tuple[list[int], set[int]]:
        """The numbers that have arrived, and those at whose place the receiver has a report."""
        numbers, places = list[int](), set[int]()
        for receiver in self.receivers:
            for line in receiver.lines:
                if line.startswith(f"message {self.topic} "):
                    numbers.append(int(line.split()[2]))
                elif line.startswith((f"gap {self.topic} ", "gap * ")):
                    places.add(len(numbers))
            if receiver.events("disconnected"):
                places.add(len(numbers))
        # A pool of connections can change the order within a step.
        slack = 0 if self.senders[0].has("session") else STEADY
        reported = set[int]()
        for at in places:
            before, after = max(numbers[:at], default=-1), min(numbers[at:], default=self.sent)
            reported.update(range(before + 1 - slack, after + slack))
        return numbers, reported


@dataclass
class Round:
    #: The answers to arrivals and departures.
    answers: list[Answer] = field(default_factory=list)
    #: How many messages each flow had sent at the end.
    sent: dict[str, int] = field(default_factory=dict)


class Load:
    def __init__(self, run: Run, a: Node, b: Node, is_behind_line: bool) -> None:
        self.run, self.a, self.b = run, a, b
        self.gateways = [run.client(a) if is_behind_line else run.near_client(a)]
        self.gateway.needs("+load")
        self.backend = run.near_client(b)
        self.up = Flow("up", self.gateways, [self.backend])
        self.down = Flow("down", [self.backend], self.gateways)
        self.flows = self.up, self.down
        self.rounds: list[Round] = []
        #: After each round, the age in rounds of the oldest request or message that still waits.
        self.waits: list[int] = []
        self.finished = 0
        self.calls: list[Answer] = []
        self.users: deque[tuple[str, Answer]] = deque()
        self._arrivals = 0
        host, port = b.redis.split(":")
        with socket.create_connection((host, int(port)), PATIENCE) as connection:
            self._clock = run.resources.enter_context(connection.makefile("rwb", 0))
        self.backend("subscribe up")
        if self.backend.has("groups"):
            self.backend("join mute unanswered")
        self._enter()

    @property
    def gateway(self) -> Client:
        return self.gateways[-1]

    def replace_gateway(self, node: Node) -> None:
        """Connects again, as the application of a library that does not reconnect."""
        self.gateway.expect("disconnected")
        self.gateway("flush")
        self.gateways.append(self.run.near_client(node))
        self.users.clear()
        for round in self.rounds:
            round.answers.clear()
        self._enter()

    def _enter(self) -> None:
        self.gateway("subscribe down")
        for answer in [self._arrive() for _ in range(USERS)]:
            answer.value()

    def _arrive(self) -> Answer:
        self._arrivals += 1
        topic = f"room:{self._arrivals}"
        self.users.append((topic, self.gateway.begin(f"arrive {topic}")))
        return self.users[-1][1]

    def call(self, count: int) -> None:
        """Begins requests that always time out, and unary calls that do so if the node is late."""
        for feature, call in ("groups", "request unanswered text 1"), ("+who", "who lobby 500"):
            if self.gateway.has(feature):
                self.calls += [self.gateway.begin(call) for _ in range(count)]

    def round(self, is_rush: bool = False, round_trip: bool = True) -> None:
        round = Round()
        if round_trip:
            self._clock.write(f"SUBSCRIBE clock:{len(self.rounds)}\r\n".encode())
        for _ in range(STEPS):
            self._step(round, is_rush)
        self.call(1)
        while round_trip and not (line := self._clock.readline()).startswith(b":"):
            if not line:
                raise Failed("the node b has closed a Redis connection")
        if not is_rush:
            for pid in self.a.pid, self.b.pid, self.backend.process.pid, self.gateway.process.pid:
                wait_until(f"the process {pid} is idle", PATIENCE, partial(is_idle, pid), 0.005)
        round.sent = {flow.topic: flow.sent for flow in self.flows}
        self.rounds.append(round)
        while self.finished < len(self.rounds) and self._is_finished(self.rounds[self.finished]):
            self.finished += 1
        self.waits.append(len(self.rounds) - self.finished)

    def _step(self, round: Round, is_rush: bool) -> None:
        end = time.monotonic() + STEP_SECONDS
        round.answers.append(self._arrive())
        topic, arrival = self.users[0]
        if arrival.text:
            self.users.popleft()
            if arrival.is_ok:
                round.answers.append(self.gateway.begin(f"depart {topic}"))
        for answer in [self.up.send(RUSH if is_rush else STEADY), self.down.send(STEADY // 4)]:
            answer.value()
        if not self.gateway.has("session"):
            # A pool has no flow control, so its queue would grow on a busy machine.
            for client in self.gateway, self.backend:
                client("flush")
        time.sleep(max(0, end - time.monotonic()))

    def _is_finished(self, round: Round) -> bool:
        has_arrived = all(flow.reached() >= round.sent[flow.topic] for flow in self.flows)
        return has_arrived and all(answer.text for answer in round.answers)

"""A cluster with one loaded node, and what an event in it costs the nodes and another tenant."""

from __future__ import annotations

import multiprocessing
import os
import re
import secrets
import socket
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from multiprocessing.connection import Connection
from pathlib import Path
from typing import NamedTuple

from nodes import Failed, Node, start_linked, temporary_nodes, wait_until

from measurements.grpc_sessions import Clients
from measurements.report import progress
from measurements.servers import port_of, wait_started
from measurements.site import connect, expect
from measurements.storms import derived_keys
from measurements.tools import NO_RATE, PATIENCE_S, Meter, cpu_s, pids_of, processors

APP = f'[[app]]\nname = "shop"\nnamespaces = ["default", "probe"]\n{NO_RATE}'
APP += '[[app.rule]]\npattern = "user:*"\nhistory = "100 1h"\n'
#: The nodes have finished their work if together they use fewer processors for a second.
AT_REST = 0.25
SILENT_LINK = re.compile(r'link down peer=(\S+) .*"silent for')


class Cost(NamedTuple):
    cpu_s: float
    pause_ms: float
    broken_links: int
    leaves: int


def probe(pipe: Connection, key: str, ports: list[int], pids: list[int]) -> None:
    """Publishes on each node every 10 ms until the pipe has input, and sends the longest pause."""

    def longest_pause(client: socket.socket, pid: int) -> float:
        longest = 0.0
        with client:
            while not pipe.poll(0.01):
                meter = Meter([pid])
                client.sendall(b"PUBLISH user:probe x\r\n")
                expect(client, ":0\r\n")
                longest = max(longest, min(meter.seconds(), meter.cpu_s()))
        return longest

    # The probe's own wait for a processor would count as a pause.
    with suppress(PermissionError):
        os.nice(-10)
    clients = [expect(connect(port, f"AUTH probe {key}\r\n"), "+OK") for port in ports]
    pipe.send(None)
    with ThreadPoolExecutor(len(ports)) as threads:
        pipe.send(1e3 * max(threads.map(longest_pause, clients, pids)))


@contextmanager
def probing(nodes: Sequence[Node], key: str) -> Iterator[Callable[[], float]]:
    """Runs `probe` in a process of its own. The function ends it, and returns the pause in ms."""
    pipe, other_end = multiprocessing.Pipe()
    arguments = (other_end, key, [port_of(node.redis) for node in nodes], pids_of(nodes))
    process = multiprocessing.get_context("spawn").Process(target=probe, args=arguments)

    def stop() -> float:
        pipe.send(None)
        return float(pipe.recv())

    with other_end:
        process.start()
    try:
        pipe.recv()
        yield stop
    except EOFError:
        raise Failed("the probe has failed") from None
    finally:
        process.kill()
        process.join()


class Cluster:
    """Three nodes and a fourth that joins. The first has the load, and the third the watchers."""

    def __init__(self, stack: ExitStack, program: Path, costs: dict[str, list[Cost]]):
        self.stack, self.program, self.costs = stack, program, costs
        self.nodes = stack.enter_context(temporary_nodes(4))
        self.loaded, folder = self.nodes[0], self.nodes[0].folder
        self.app, self.secret = folder / "waxwing.app.toml", folder / "cluster.secret"
        self.secret.touch(0o600)
        self.secret.write_text(secrets.token_urlsafe(32))
        for node in self.nodes:
            node.key, self.key = derived_keys(self.secret.read_text(), "shop")
        self.clients, self.watchers = self.clients_of(self.loaded), self.clients_of(self.nodes[2])
        #: The names of the nodes that were drained or killed.
        self.stopped: set[str] = set()

    def clients_of(self, node: Node) -> Clients:
        clients = Clients(node, self.key)
        self.stack.callback(clients.close)
        return clients

    def set_rules(self, rules: str) -> None:
        # The nodes watch the file, and must not read half of it.
        new = self.app.with_suffix(".new")
        new.write_text(APP + rules)
        new.replace(self.app)

    def start(self, *flags: str, rules: str = "") -> None:
        self.set_rules(rules)
        files = ("--app-file", self.app, "--secret-file", self.secret)
        start_linked(self.program, self.nodes[:3], *files, *flags)
        wait_started(self.live())

    def live(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running()]

    def settle(self, condition: Callable[[], bool] = lambda: True) -> None:
        """Waits until the nodes have converged and are at rest, and each presence has a node."""
        nodes = self.live()

        def has_converged(node: Node) -> bool:
            cluster = node.status("cluster")
            return bool(cluster.get("converged") and cluster["members"] == len(nodes))

        def is_settled() -> bool:
            self.clients.check()
            self.watchers.check()
            if not condition() or not all(map(has_converged, nodes)):
                return False
            # `presence.orphaned` includes adopted presences until their former linger ends.
            members = [member for node in nodes for member in node.status("members")]
            owned = sum(member["presences"] for member in members if member["me"])
            listed, *others = {node.status("presence").get("presences", -1) for node in nodes}
            # A member's count is rounded down to three digits.
            is_owned = not others and 0.99 * listed <= owned <= listed
            return is_owned and processors(nodes, 1) < AT_REST

        wait_until("the cluster settles", PATIENCE_S, is_settled, pause=0.25)

    def wait_loaded(self, part: str, name: str, count: int, watched: int = 0) -> None:
        """Waits for a count in the loaded node's status, and until the watchers list presences."""
        self.clients.wait_open()
        self.watchers.wait_open()
        self.settle(
            lambda: (
                self.loaded.status(part).get(name) == count
                and self.watchers.count_listed() == watched
            )
        )

    @contextmanager
    def event(self, name: str, stops: Node | None = None) -> Iterator[None]:
        """Measures from the start of the block until the cluster has settled."""
        self.stopped |= {stops.name} if stops else set()
        remaining = [node for node in self.live() if node is not stops]
        logged = {node: len(node.log_text()) for node in self.nodes if node.process}
        leaves = self.watchers.leaves
        with probing(remaining, self.key) as stop_probe:
            meter = Meter(pids_of(remaining))
            yield
            self.settle()
            pause_ms = stop_probe()
        used = meter.cpu_s() + cpu_s(node.pid for node in self.live() if node not in remaining)
        logs = "".join(node.log_text()[logged.get(node, 0) :] for node in self.live())
        broken = sum(peer not in self.stopped for peer in SILENT_LINK.findall(logs))
        cost = Cost(used, pause_ms, broken, self.watchers.leaves - leaves)
        self.costs.setdefault(name, []).append(cost)
        figures = f"CPU {used:.1f} s, pause {pause_ms:.0f} ms, {broken} links, {cost.leaves} leaves"
        progress(f"  {name}, {meter.seconds():.0f} s: {figures}")

    def move_clients(self, target: Node, overlap: bool) -> None:
        old, self.clients = self.clients, self.clients_of(target)
        self.clients.resume(old, overlap)
        old.close()

    def operate(self) -> None:
        """A node joins, the loaded node drains, and the next one is killed and restarts."""
        first, second, _, new = self.nodes
        with self.event("a node joins"):
            new.start(self.program, *first.flags)
            new.wait_ready(PATIENCE_S)
        # Without sessions, the load is history, which stays on the keeper of its copy.
        by_name = {node.name: node for node in self.nodes}
        heir = new if self.clients.sessions else by_name.get(first.status("history").get("keeper"))
        if not heir or not first.process:
            raise Failed(f"no node has a copy of the history of node {first.name}")
        with self.event("drain", first):
            first.process.terminate()
            if self.clients.sessions:
                wait_until("clients are sent away", PATIENCE_S, lambda: self.clients.is_sent_away)
            self.move_clients(heir, overlap=True)
            if code := first.process.wait(PATIENCE_S):
                raise Failed(f"node {first.name} ended with {code}:\n{first.log_end()}")
        with self.event("kill -9", heir):
            heir.kill()
            self.move_clients(second, overlap=False)
        with self.event("restart"):
            heir.start_again()
            heir.wait_ready(PATIENCE_S)

"""Compares Waxwing with Redis and three Sentinels: the same clients meet the same troubles.

    sentinel.py WAXWING               all troubles but `freeze`
    sentinel.py WAXWING TROUBLE...    some of `TROUBLES`

A trouble hits the host of the clients' first Sentinel. Subscribers list the Sentinels in reverse.
The script prints the longest pause of each client, and fails unless with Waxwing

- each client continues within 10 s, and new clients work afterwards,
- all accepted publishes arrive if the trouble spares the master,
- the answers to `SENTINEL` have Redis's fields and flags.

Redis's own faults are printed, and fail nothing. The script needs `ip` and user namespaces.

A client program takes `MASTER PASSWORD HOST:PORT...`. It publishes the time in milliseconds ten
times a second, and prints `CLIENT accepted TIME`, `CLIENT received TIME` or `CLIENT failed ERROR`.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from itertools import pairwise, product
from pathlib import Path
from signal import SIGKILL, SIGSTOP, SIGTERM, Signals
from typing import Any

FOLDER = Path(__file__).parent
sys.path.append(str(FOLDER.parent))
from nodes import Failed, wait_until  # noqa: E402
from sentinel_servers import NAME, PASSWORD, Redis, Servers, Waxwing, shell  # noqa: E402

CONTINUES_WITHIN_S = 10
#: Longer than the 20 s after which a cut-off node answers a host that keeps asking.
CUT_S = 30
#: Shorter than these 20 s, so that new clients must find the majority.
CLIENT_PATIENCE_S = 18
MASTER, SPARE, HEALTHY = range(3)
PARALLEL_RUNS = 4
#: The fields that clients read. Predis finds the first five by their position.
FIELDS = ["name", "ip", "port", "runid", "flags"]
MASTER_FIELDS = ["num-slaves", "num-other-sentinels", "quorum", "config-epoch", "role-reported"]


@dataclass(frozen=True)
class Program:
    command: tuple[object, ...]
    clients: tuple[str, ...]
    #: Whether each publish has a new client, which queries the first Sentinel again.
    is_short_lived: bool = False


PYTHON = (sys.executable, FOLDER / "sentinel_clients.py")
LETTUCE = Program((*PYTHON, "lettuce"), ("lettuce",))
PROGRAMS = (
    Program(("node", FOLDER / "sentinel.js"), ("ioredis", "ioredis5", "node-redis")),
    Program((*PYTHON, "redis-py"), ("redis-py", "redis-py-min-2")),
    Program(("php", FOLDER / "sentinel.php"), ("predis",), is_short_lived=True),
    Program(("ruby", FOLDER / "sentinel.rb"), ("redis-rb",), is_short_lived=True),
    LETTUCE,
)


@dataclass(frozen=True)
class Trouble:
    host: int
    signal: Signals | None = None
    cuts: bool = False
    restarts: bool = False
    can_join: bool = True
    programs: Sequence[Program] = PROGRAMS


# The longest come first.
TROUBLES = {
    "cut": Trouble(SPARE, cuts=True),
    "cut-restart": Trouble(SPARE, SIGKILL, cuts=True, restarts=True),
    "kill": Trouble(MASTER, SIGKILL),
    "drain": Trouble(MASTER, SIGTERM),
    # A node also announces a switch to Lettuce if another client has subscribed to it.
    "kill-lettuce-alone": Trouble(MASTER, SIGKILL, programs=[LETTUCE]),
    "kill-spare": Trouble(SPARE, SIGKILL),
    "drain-spare": Trouble(SPARE, SIGTERM),
    "not-joined": Trouble(SPARE, SIGTERM, restarts=True, can_join=False),
    # Only measured, because some clients wait for a frozen server with both systems.
    "freeze": Trouble(MASTER, SIGSTOP),
}


@dataclass
class Record:
    """What one client has reported. Times are seconds since 1970."""

    accepted: list[float] = field(default_factory=list)
    #: When the client published a message, and when the message arrived.
    received: list[tuple[float, float]] = field(default_factory=list)
    error: str = "no error"

    def works_after(self, moment: float) -> bool:
        return any(sent > moment for sent, _ in self.received[-1:])

    def longest_pause(self) -> float:
        return max((b[1] - a[1] for a, b in pairwise(self.received)), default=0)

    def lost(self) -> int:
        arrived = {sent for sent, _ in self.received}
        first, last = min(arrived), max(arrived)
        return sum(first < sent < last and sent not in arrived for sent in self.accepted)


@dataclass
class Outcome:
    pauses: list[str] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)
    #: The shapes of the answers to `SENTINEL`, by moment and command.
    shapes: dict[str, object] = field(default_factory=dict)


@contextmanager
def clients(
    servers: Servers, first: int, programs: Sequence[Program]
) -> Iterator[dict[str, Record]]:
    records = {client: Record() for program in programs for client in program.clients}

    def read(process: subprocess.Popen[str]) -> None:
        others = []
        for line in process.stdout or []:
            client, event, text = [*line.strip().split(" ", 2), "", ""][:3]
            record = records.get(client, Record())
            if event == "accepted":
                record.accepted.append(int(text) / 1000)
            elif event == "received":
                record.received.append((int(text) / 1000, time.time()))
            elif event == "failed":
                record.error = text[:100]
            else:
                others.append(line)
        if process.wait() != -SIGKILL:
            print(f"{process.args!r} has ended:", "".join(others[-15:]), sep="\n", flush=True)

    hosts = sorted(servers.addresses, key=lambda it: it != servers.addresses[first])
    sentinels = [f"{host}:{servers.sentinel_port}" for host in hosts]
    commands = [(*program.command, NAME, PASSWORD, *sentinels) for program in programs]
    commands.append((*PYTHON, "witness", NAME, PASSWORD, f"{hosts[-1]}:{servers.server_port}"))
    with ExitStack() as stack:
        for command in commands:
            words, pipe = list(map(str, command)), subprocess.PIPE
            process = subprocess.Popen(words, stdout=pipe, stderr=subprocess.STDOUT, text=True)
            reader = threading.Thread(target=read, args=[process])
            reader.start()
            stack.enter_context(process)
            stack.callback(reader.join)
            stack.callback(process.kill)
        yield records


def stalled(records: dict[str, Record], after: float, seconds: float) -> list[str]:
    """Waits for a message of each client that was sent `after`. Returns the clients without one."""

    def waiting() -> list[str]:
        return [client for client, record in records.items() if not record.works_after(after)]

    with suppress(Failed):
        wait_until("all clients work", seconds, lambda: not waiting())
    return waiting()


def fields_of(entry: Any) -> dict[str, Any]:
    return entry if isinstance(entry, dict) else dict(zip(entry[::2], entry[1::2], strict=True))


def sees_down(servers: Servers) -> bool:
    sentinels = servers.ask(HEALTHY, "SENTINEL", "SENTINELS", NAME)
    return any("s_down" in fields_of(it)["flags"] for it in sentinels)


def shape(entry: Any, fields: list[str]) -> object:
    """The parts of an answer that must be equal for both systems."""
    values = fields_of(entry)
    return {
        "type": type(entry).__name__,
        "first fields": list(values)[: len(FIELDS)],
        "text fields": [it for it in fields if isinstance(values.get(it), str)],
        # Redis adds this flag to `s_down` while it has no connection.
        "flags": [it for it in values["flags"].split(",") if it != "disconnected"],
        "num-other-sentinels": values.get("num-other-sentinels"),
    }


def shapes(servers: Servers, moment: str) -> dict[str, object]:
    found: dict[str, object] = {}
    for protocol in (2, 3):

        def ask(*words: str, protocol: int = protocol) -> Any:
            return servers.ask(HEALTHY, "SENTINEL", *words, protocol=protocol)

        masters = {"MASTER": [ask("MASTER", NAME)], "MASTERS": ask("MASTERS")}
        answers: dict[str, object] = {
            command: [shape(it, FIELDS + MASTER_FIELDS) for it in entries]
            for command, entries in masters.items()
        }
        answers["SENTINELS"] = sorted((shape(it, FIELDS) for it in ask("SENTINELS", NAME)), key=str)
        # Waxwing lists no replicas, so only the agreement of the answers can be equal.
        count = int(fields_of(masters["MASTER"][0])["num-slaves"])
        for command in ("REPLICAS", "SLAVES"):
            answers[f"{command} has num-slaves entries"] = len(ask(command, NAME)) == count
        found |= {f"{moment}, RESP{protocol}, {it}": answer for it, answer in answers.items()}
    return found


def exercise(servers: Servers, trouble: Trouble, outcome: Outcome) -> None:
    def expect_working(records: dict[str, Record], after: float, fault: str) -> None:
        for client in stalled(records, after, CLIENT_PATIENCE_S):
            outcome.faults.append(f"{client} {fault} ({records.pop(client).error})")

    servers.start_all()
    if trouble.host == SPARE:
        outcome.shapes |= shapes(servers, "before")
    # A cut-off node takes short-lived clients that keep asking for clients that found no other
    # node, as the manual says. So they start only at the end of a cut.
    programs = [it for it in trouble.programs if not (trouble.cuts and it.is_short_lived)]
    with clients(servers, trouble.host, programs) as running:
        records = dict(running)
        expect_working(records, time.time(), "does not start")
        if trouble.cuts:
            servers.cut(trouble.host)
        if trouble.signal:
            servers.stop(trouble.host, trouble.signal)
        if trouble.restarts:
            servers.start(trouble.host, can_join=trouble.can_join)
        if trouble.cuts:
            time.sleep(CUT_S)
        elif trouble.host == SPARE and not trouble.restarts:
            with suppress(Failed):
                wait_until("the spare is down", CONTINUES_WITHIN_S, lambda: sees_down(servers))
            outcome.shapes |= shapes(servers, "after")
        expect_working(records, time.time() + 1, "stops")
    for client, record in records.items():
        pause = record.longest_pause()
        outcome.pauses.append(f"{client} {pause:.1f} s")
        if pause > CONTINUES_WITHIN_S:
            outcome.faults.append(f"{client} pauses for {pause:.1f} s")
        if trouble.host == SPARE and record.lost():
            outcome.faults.append(f"{client} loses {record.lost()} accepted publishes")
    with clients(servers, trouble.host, trouble.programs) as running:
        expect_working(dict(running), time.time(), "does not start after the trouble")


def run(name: str, system: Callable[[Path, ExitStack], Servers]) -> Outcome:
    outcome = Outcome()
    with tempfile.TemporaryDirectory(dir="/run") as folder, ExitStack() as stack:
        try:
            exercise(system(Path(folder), stack), TROUBLES[name], outcome)
        except Failed as failure:
            logs = "\n".join(it.read_text()[-1000:] for it in sorted(Path(folder).glob("*.log")))
            raise Failed(f"{name}: {failure}\n{logs}") from None
    return outcome


def main(names: list[str]) -> None:
    shell("mount -t tmpfs waxwing /run; ip link set lo up")
    failures = []
    with ThreadPoolExecutor(PARALLEL_RUNS) as pool:
        runs = {it: pool.submit(run, *it) for it in product(names, (Waxwing, Redis))}
        for name in names:
            ours, theirs = (runs[name, system].result() for system in (Waxwing, Redis))
            print(f"{name}, Waxwing: {', '.join(ours.pauses)}")
            print(f"{name}, Redis: {', '.join(theirs.pauses + theirs.faults)}", flush=True)
            differences = [
                f"{what}: {ours.shapes[what]}, but Redis has {expected}"
                for what, expected in theirs.shapes.items()
                if ours.shapes[what] != expected
            ]
            label = "note" if name == "freeze" else "FAILED"
            failures += [f"{label} {name}: {it}" for it in ours.faults + differences[:1]]
    print(*failures, sep="\n")
    sys.exit(any(it.startswith("FAILED") for it in failures))


if __name__ == "__main__":
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(TROUBLES):
        sys.exit(__doc__)
    if "SENTINEL_ISOLATED" not in os.environ:
        # The script changes networks and mounts, so it continues in namespaces of its own.
        unshare = ["unshare", "--map-root-user", "--net", "--mount", sys.executable, *sys.argv]
        os.execvpe("unshare", unshare, os.environ | {"SENTINEL_ISOLATED": "1"})
    Waxwing.program = Path(sys.argv[1]).resolve()
    main(sys.argv[2:] or [it for it in TROUBLES if it != "freeze"])

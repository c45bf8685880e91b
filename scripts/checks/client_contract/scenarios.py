"""What "What a client does" in docs/clients.md promises. `history:*` keeps 100 messages."""

from __future__ import annotations

import os
import re
import signal
import time
from collections.abc import Callable
from functools import partial

from nodes import Failed, Node, wait_until
from nodes import run as waxwing
from redis import Redis

from .proxy import PROXIES
from .run import IPV6, PATIENCE, SLOW_LINE, Answer, Client, Run

Scenario = Callable[[Run], str | None]
#: Each scenario with its way to the nodes. The slow line has 1 Mbit/s and a round trip of 300 ms.
SCENARIOS: list[tuple[Scenario, str]] = []
#: A leaving member causes a possible gap if a peer misses this limit. The default of 1 s is too
#: short on a busy machine.
LONG_CONFIRM = "--limits-confirm=1m"
#: Seconds by which a busy machine may delay a timer of a client.
SLACK = 8


def through(*ways: str) -> Callable[[Scenario], Scenario]:
    def add(play: Scenario) -> Scenario:
        SCENARIOS.extend((play, way) for way in ways)
        return play

    return add


def scenario(play: Scenario) -> Scenario:
    return through("")(play)


def timed(play: Scenario) -> Scenario:
    """A scenario with a time limit of the client, which also runs on the slow line."""
    return through(SLOW_LINE, "")(play)


def equal(got: object, expected: object) -> None:
    if got != expected:
        raise Failed(f"expected {str(expected)[:300]}, got {str(got)[:300]}")


def numbers(count: int) -> list[str]:
    return [str(number) for number in range(count)]


def receives(client: Client, topic: str, texts: list[str]) -> None:
    """Waits for exactly these messages, without a gap."""

    def received() -> list[str]:
        return client.events(f"message {topic}")

    def progress() -> str:
        return f"{len(received())} of {len(texts)} messages of {topic}"

    wait_until(progress, PATIENCE, lambda: len(received()) >= len(texts) or gaps(client, topic))
    equal((gaps(client, topic), received()), ([], texts))


def gaps(client: Client, topic: str) -> list[str]:
    return [it for it in client.events("gap") if it in (topic, "*")]


def succeeds(client: Client, call: str) -> bool:
    return client.begin(call)().startswith("ok")


def during_drain(node: Node, step: Callable[[], object]) -> None:
    def has_ended() -> bool:
        step()
        return not node.is_running()

    os.kill(node.pid, signal.SIGTERM)
    wait_until(f"{node.name} has drained", PATIENCE, has_ended)


def freeze(pid: int) -> None:
    """Returns when all threads of the process have stopped."""
    os.kill(pid, signal.SIGSTOP)
    os.waitid(os.P_PID, pid, os.WSTOPPED | os.WNOWAIT)


def busy_client(run: Run, node: Node, other: Client) -> Client:
    """A client with two subscriptions and a presence, which `other` watches."""
    client = run.client(node)
    for command in ("subscribe news", "subscribe history:1", "track tab room ann tab"):
        client(command)
    other("watch room")
    other.expect("joined room ann")
    other("publish history:1 before 0 cluster")
    client.expect("message history:1 before")
    return client


def has_returned(client: Client, other: Client) -> None:
    """After a break, only the topic without history has a gap, and the presence has stayed."""
    wait_until("a gap", PATIENCE, lambda: gaps(client, "news"))
    client("update tab back")
    client("publish news back 0 cluster")
    client.expect("message news back")
    other("publish history:1 after 0 cluster")
    receives(client, "history:1", ["before", "missed", "after"])
    client("track second room bob tab")
    other.expect("joined room bob")
    equal(other.events("left"), [])


def node_with_key(run: Run, topics: str, namespaces: str = "") -> Node:
    """A node with an access file. Later clients have a key for these topics."""
    (node,) = run.start("a")
    node.kill()
    access, key = node.folder / "access.toml", node.folder / "app.key"
    rights = [f"--{it}={topics}" for it in ("publish", "subscribe", "presence")]
    key.touch(0o600)
    key.write_text(waxwing(node.program, "key", "create", f"--file={access}", *rights).strip())
    access.write_text(access.read_text() + namespaces)
    run.variables = {"WAXWING_KEY_FILE": str(key)}
    node.start(node.program, *node.flags, f"--access-file={access}")
    node.wait_ready()
    return node


def publish_all(client: Client, topic: str, texts: list[str], size: int = 0) -> None:
    for text in texts:
        client(f"publish {topic} {text} {size} cluster")


# Breaks and drains


@through(*PROXIES)
@timed
def drains_lose_and_repeat_nothing(run: Run) -> None:
    nodes = run.start("abc", LONG_CONFIRM)
    other = run.near_client(nodes[1])
    client, sent = busy_client(run, nodes[0], other), list[str]()
    client("join billing orders")
    client("serve echo")

    def step() -> None:
        sent.append(str(len(sent)))
        for topic in ("news", "history:1", "orders"):
            other(f"publish {topic} {sent[-1]} 0 cluster")
        client(f"publish news own{sent[-1]} 0 cluster")
        equal(client(f"request echo {sent[-1]} 30"), sent[-1])

    for node in nodes:
        during_drain(node, step)
        node.start_again()
        run.converge()
    receives(client, "news", [text for it in sent for text in (it, f"own{it}")])
    receives(client, "history:1", ["before", *sent])
    client("leave orders")
    equal((gaps(client, "orders"), sorted(client.events("message orders"))), ([], sorted(sent)))
    equal(other.events("left") + client.events("warning"), [])


@timed
def drain_waits_for_queued_publishes(run: Run) -> None:
    a, b = run.start("ab")
    client, other = run.client(a), run.near_client(b)
    other("subscribe news")
    burst = client.begin("burst news 1500 1000")
    other.expect("message news 0")
    a.end()
    equal(burst(), "ok")
    wait_until("all messages", PATIENCE, lambda: len(other.events("message news")) >= 1500)
    equal(sorted(other.events("message news")), sorted(numbers(1500)))


@scenario
def drain_waits_for_a_long_download(run: Run) -> None:
    """The backlog needs 22 of the drain's 30 seconds."""
    a, b = run.start("ab", LONG_CONFIRM)
    client, other = run.client(a), run.near_client(b)
    client("subscribe news")
    run.line.bits = 1e6
    other("burst news 274 10000")
    other("publish news 274 0 cluster")
    a.end()
    other("publish news 275 0 cluster")
    receives(client, "news", numbers(276))


@scenario
def drain_waits_for_a_long_upload(run: Run) -> None:
    """The backlog fits into the node's window, and needs 21 of the drain's 30 seconds."""
    a, b = run.start("ab", LONG_CONFIRM)
    client, other = run.client(a), run.near_client(b)
    other("subscribe news")
    run.line.bits = 3e5
    client("burst news 80 10000")
    a.end()
    client("publish news 80 0 cluster")
    receives(other, "news", numbers(81))
    equal(client.events("warning"), [])


@timed
def cut_line_is_resumed(run: Run) -> None:
    (a,) = run.start("a")
    other = run.near_client(a)
    client = busy_client(run, a, other)
    run.line.cut()
    other("publish history:1 missed 0 cluster")
    run.line.mend()
    has_returned(client, other)


@timed
def silent_connection_is_replaced(run: Run) -> None:
    (a,) = run.start("a")
    other = run.near_client(a)
    client = busy_client(run, a, other)
    run.line.freeze()
    other("publish history:1 missed 0 cluster")
    client.expect("message history:1 missed", seconds=25)
    has_returned(client, other)


@scenario
def silence_lasts_10_to_15_seconds(run: Run) -> None:
    """The end of the connection fails the publish."""
    (a,) = run.start("a")
    client, started = run.client(a), time.monotonic()
    client("publish news heard 0 node")
    run.line.freeze()
    frozen = time.monotonic()
    equal(client.begin("publish news unheard 0 node")(), "error outcome_unknown")
    if time.monotonic() - started < 9.9 or time.monotonic() - frozen > 15 + SLACK:
        raise Failed(f"the connection has ended after {time.monotonic() - frozen:.1f} s")


@through(*PROXIES, IPV6)
@timed
def killed_node_is_replaced(run: Run) -> None:
    a, b, _ = run.start("abc")
    other = run.near_client(b)
    client = busy_client(run, a, other)
    a.kill()
    other("publish history:1 missed 0 cluster")
    has_returned(client, other)


@through(*PROXIES)
def frozen_node_is_left_within_20_seconds(run: Run) -> str:
    """After its thaw, the node must find no hello that would take the session back."""
    a, b, _ = run.start("abc")
    other = run.near_client(b)
    client, answers = busy_client(run, a, other), list[Answer]()

    def publishes() -> bool:
        if client.has("+who"):  # Its answers can come from other nodes.
            client.begin("who room")
        answers.append(client.begin("publish load steady 0 node"))
        return any(answer.is_ok for answer in answers)

    freeze(a.pid)
    frozen = time.monotonic()
    wait_until("a publish succeeds", 20 + SLACK, publishes)
    seconds = time.monotonic() - frozen
    client.expect("gap news")
    os.kill(a.pid, signal.SIGCONT)
    run.converge()
    client("publish news back 0 node")
    client.expect("message news back")
    wait_until("one session for each client", PATIENCE, lambda: attached_sessions(run) == 2)
    return f"after {seconds:.1f} s"


def attached_sessions(run: Run) -> int:
    return sum(node.status("sessions")["grpc"] for node in run.nodes)


@through(*PROXIES)
def reload_of_a_proxy_loses_nothing(run: Run) -> None:
    _, b, _ = nodes = run.start("abc", LONG_CONFIRM)
    other = run.near_client(b)
    client, sent = busy_client(run, nodes[0], other), list[str]()
    client("serve echo")
    assert run.proxy
    proxy, old_workers = run.proxy, run.proxy.workers()

    def has_reloaded() -> bool:
        sent.append(str(len(sent)))
        other(f"publish news {sent[-1]} 0 cluster")
        equal(client(f"request echo {sent[-1]} 30"), sent[-1])
        if len(sent) == 1:
            proxy.reload()
        return not old_workers & proxy.workers()

    wait_until("the old process has ended", PATIENCE, has_reloaded)
    has_reloaded()
    receives(client, "news", sent)
    equal(other.events("left") + client.events("warning"), [])


@through("nginx")
def reads_outlive_renewed_connections(run: Run) -> None:
    """nginx requests a new connection after 1,000 calls."""
    (a,) = run.start("a")
    client = run.client(a)
    client.needs("+who")
    client("subscribe news")
    for _ in range(40):
        answers = [client.begin(f"who room:{number}") for number in range(30)]
        equal({answer() for answer in answers}, {"ok"})
    publish_all(client, "news", ["end"])
    receives(client, "news", ["end"])


@through("nginx")
def tls_of_a_proxy_delays_no_connect(run: Run) -> None:
    """nginx buffers the headers of a response. The clients' other remedies can take 5 s or more."""
    assert run.proxy
    folder, host = run.folder, run.proxy.address.partition(":")[0]
    waxwing(run.program, "certs", "ca", cwd=folder)
    waxwing(run.program, "certs", "node", "proxy", "--host", host, cwd=folder)
    run.proxy.certificate, run.variables = folder / "proxy", {"WAXWING_CA": str(folder / "ca.pem")}
    (a,) = run.start("a")
    client = run.client(a, timeout=4)
    client("subscribe news")
    publish_all(client, "news", ["0"])
    receives(client, "news", ["0"])


@through("haproxy")
def proxy_may_wait_for_a_request_body(run: Run) -> None:
    assert run.proxy
    run.proxy.rule = "http-request wait-for-body time 60s at-least 1"
    (a,) = run.start("a")
    client = run.client(a, timeout=4)
    client("subscribe news")
    publish_all(client, "news", ["0"])
    receives(client, "news", ["0"])


@scenario
def late_connection_opens_one_session(run: Run) -> None:
    """Each connection is as late as with a dead name server."""
    (a,) = run.start("a", "--limits-handshake=1m")
    run.line.first_delay = 7
    run.client(a)("publish news first 0 node")
    equal([a.status("sessions")[it] for it in ("grpc", "lingering")], [1, 0])


@scenario
def first_publish_after_a_thaw_arrives(run: Run) -> None:
    (a,) = run.start("a", "--limits-idle=18s")
    client, other = run.client(a), run.near_client(a)
    other("subscribe news")
    freeze(client.process.pid)
    confirms = ["none", "node"] * 2
    answers = [client.begin(f"publish news {at} 0 {it}") for at, it in enumerate(confirms)]
    wait_until("the node ends the connection", PATIENCE, lambda: run.line.ended_by_nodes)
    client.process.send_signal(signal.SIGCONT)
    equal({answer() for answer in answers}, {"ok"})
    client("publish news 4 0 node")
    other.expect("message news 4")
    texts = other.events("message news")
    equal(texts if client.has("+order") else sorted(texts), numbers(5))
    equal(client.events("unconfirmed"), [])


@scenario
def blocked_loop_causes_no_gap(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client.needs("+block")
    client("subscribe news")
    client.begin("block 60")
    client.expect("blocked")
    other("publish news 0 0 node")
    client.expect("message news 0", seconds=60 + PATIENCE)
    publish_all(client, "news", ["1"])
    receives(client, "news", numbers(2))


@scenario
def later_nodes_are_learned(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    client("subscribe news")
    b, _ = run.start("bc")
    other, address = run.near_client(b), run.addresses["b"].encode()
    wait_until("a sends the address of b", 5, lambda: address in run.line.last_answers)
    a.kill()

    def is_back() -> list[str]:
        other("publish news again 0 node")
        return client.events("message news")

    wait_until("the client is on b or c", 20, is_back)


@scenario
def given_address_is_kept(run: Run) -> None:
    a, b = run.start("ab")
    client = run.client(a)
    client("subscribe history:1")
    client("track tab room ann tab")
    a.end()
    client("publish history:1 before 0 node")
    b.kill()
    a.start_again()
    client.expect("gap history:1")
    client("watch room")
    client.expect("joined room ann")


@scenario
def stored_topic_outlives_all_nodes(run: Run) -> None:
    rule = '[[namespace.rule]]\npattern = "orders"\nhistory = "100 10m"\nstore = true\n'
    a = node_with_key(run, "*", f'\n[[namespace]]\nname = "default"\n{rule}')
    client, other = run.client(a), run.near_client(a)
    client("subscribe orders")
    other("publish orders before 0 cluster")
    client.expect("message orders before")
    run.line.cut()
    other("publish orders missed 0 cluster")
    a.kill()
    a.start_again()
    a.wait_ready()
    run.line.mend()
    receives(client, "orders", ["before", "missed"])


@scenario
def long_outage_causes_a_warning(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    run.line.cut()
    client.expect("warning")
    run.line.mend()
    client("publish news back 0 node")


@scenario
def publish_waits_for_a_connection(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    other("subscribe news")
    run.line.cut()
    client.expect("warning")
    refused = run.line.refused
    publish = client.begin("publish news waiting 0 node")
    wait_until("two more tries fail", PATIENCE, lambda: run.line.refused >= refused + 2)
    run.line.mend()
    equal(publish(), "ok")
    client("publish news end 0 node")
    receives(other, "news", ["waiting", "end"])


@scenario
def slow_line_extends_no_timeout(run: Run) -> None:
    """The messages need minutes, and the node's messages keep the connection."""
    (a,) = run.start("a")
    client, other = run.client(a, timeout=3), run.near_client(a)
    client("subscribe down")
    run.line.bits = 1e5
    other("burst down 100 10000")
    queued = [client.begin("publish up large 900000 none") for _ in range(6)]
    calls = "publish up small 0 node", "subscribe news", "track tab room ann tab"
    wait_until("a message is queued", PATIENCE, lambda: any(it.text for it in queued))
    answers = [client.begin(call) for call in calls]

    def waiting() -> list[str]:
        return [it.command for it in queued + answers if not it.text]

    wait_until(lambda: f"the end of {waiting()}", 3 + SLACK, lambda: not waiting())
    equal([it.command for it in answers if it.is_ok], [])
    equal(client.events("gap") + client.events("unconfirmed"), [])


@scenario
def timed_out_calls_never_happen(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a, timeout=3), run.near_client(a)
    client.needs("+readers")
    other("subscribe news")
    other("watch room")
    run.line.cut()
    client.expect("warning")
    started = time.monotonic()
    commands = "publish news late 0 default", "track one room ann tab", "open reader news"
    answers = [client.begin(command) for command in commands]
    wait_until("a call fails", PATIENCE, lambda: any(answer.text for answer in answers))
    if time.monotonic() - started < 2.9:
        raise Failed("a call has ended before the client's timeout")
    equal({answer() for answer in answers} - {"error no_node", "error timeout"}, set())
    run.line.mend()
    for call in "track two room bob tab", "publish news back 0 node a-key":
        wait_until(call, PATIENCE, partial(succeeds, client, call))
    receives(other, "news", ["back"])
    other.expect("joined room bob")
    equal(set(other.events("joined room")), {"bob"})


# Messages


@scenario
def default_publish_waits_for_the_node(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client.needs("+readers")
    other("subscribe news")
    run.line.round_trip = 1
    client("publish news last 0 default")
    run.line.cut()
    client.process.kill()
    receives(other, "news", ["last"])


@timed
def large_messages_keep_the_connection(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client("subscribe down")
    client("subscribe quiet")
    other("subscribe up")
    other("burst down 2 900000")
    receives(client, "down", numbers(2))
    client("burst up 2 900000")
    receives(other, "up", numbers(2))
    client("publish quiet end 0 node")
    receives(client, "quiet", ["end"])


@timed
def long_download_keeps_the_connection(run: Run) -> None:
    (a,) = run.start("a", "--limits-idle=12s")
    client, other = run.client(a), run.near_client(a)
    client("subscribe down")
    other("burst down 250 10000")
    receives(client, "down", numbers(250))
    client("publish down 250 0 node")
    receives(client, "down", numbers(251))


@scenario
def message_of_a_minute_keeps_the_connection(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client("subscribe down")
    run.line.bits = 1.2e5
    other("publish down 0 900000 node")
    client.expect("message down 0", seconds=60 + PATIENCE)
    publish_all(client, "down", ["1"])
    receives(client, "down", numbers(2))


@scenario
def long_read_keeps_the_connection(run: Run) -> None:
    """The list needs 20 seconds, and the answer to a ping waits behind it."""
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client.needs("+who")
    for number in range(80):
        other(f"track {number} room {number} tab")
        other(f"update {number} {'x' * 3000}")
    client("subscribe news")
    run.line.bits = 1e5
    client("who room")
    publish_all(client, "news", ["0"])
    receives(client, "news", ["0"])


@scenario
def late_pong_keeps_the_connection(run: Run) -> None:
    """The answer to a ping waits behind the messages for more than a minute."""
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client("subscribe down")
    run.line.bits = 2e5
    other("burst down 190 10000")
    client.expect("message down 90")
    receives(client, "down", numbers(190))


@scenario
def late_ping_keeps_the_connection(run: Run) -> None:
    """A ping waits behind the client's messages for more than a minute."""
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    other("subscribe up")
    run.line.bits = 1e5
    client("burst up 95 10000")
    other.expect("message up 45")
    receives(other, "up", numbers(95))
    client("publish up end 0 node")
    equal(client.events("warning"), [])


@timed
def both_directions_are_busy_at_once(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client("subscribe down")
    other("subscribe up")
    run.line.bits /= 2  # The node's window of 1 MiB then takes longer than a silence may.
    other.begin("burst down 100 10000")
    client.begin("burst up 100 10000")
    receives(client, "down", numbers(100))
    receives(other, "up", numbers(100))


@scenario
def since_returns_earlier_messages_first(run: Run) -> None:
    a, b = run.start("ab")
    client, other = run.client(a), run.near_client(b)
    for number in range(5):
        other(f"publish history:1 {number} 0 cluster")
    client("subscribe history:1 2")
    client.expect("message history:1 4")
    other("publish history:1 5 0 cluster")
    receives(client, "history:1", ["3", "4", "5"])


@scenario
def gap_precedes_what_history_has_left(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client("subscribe history:1")
    run.line.cut()
    other("burst history:1 999 1000")
    other("publish history:1 999 0 cluster")
    run.line.mend()
    client.expect("message history:1 999")
    first, *messages = (it.split() for it in client.lines if "history:1" in it)
    equal(first, ["gap", "history:1"])
    equal([it[-1] for it in messages], numbers(1000)[-len(messages) :])


@timed
def only_a_publish_with_key_is_repeated(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    other("subscribe news")
    run.line.freeze(only_answers=True)
    plain = client.begin("publish news plain 0 node")
    other.expect("message news plain")
    with_key = client.begin("publish news paid 0 node order-7")
    other.expect("message news paid")
    run.line.cut()
    run.line.mend()
    equal((plain(), with_key()), ("error outcome_unknown", "ok repeated"))
    client("publish news end 0 node")
    receives(other, "news", ["plain", "paid", "end"])


@timed
def flush_waits_until_the_node_has_all(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client.needs("+flush")
    other("subscribe news")
    client("burst news 300 1000")
    client("flush")
    run.line.cut()
    receives(other, "news", numbers(300))
    client("flush")  # It needs no connection if nothing is outstanding.
    run.line.mend()
    client("publish news back 0 node a-key")
    equal(client.events("unconfirmed"), [])


@scenario
def flush_outlives_a_drain(run: Run) -> None:
    a, b = run.start("ab")
    client, other = run.client(a), run.near_client(b)
    client.needs("+flush")
    other("subscribe news")
    run.line.round_trip, flushes = 0.3, list[Answer]()

    def step() -> None:
        client(f"publish news {len(flushes)} 0 none")
        flushes.append(client.begin("flush"))

    during_drain(a, step)
    equal({flush() for flush in flushes}, {"ok"})
    client("close")
    wait_until("all messages", PATIENCE, lambda: len(other.events("message news")) == len(flushes))
    equal(client.events("unconfirmed") + client.events("warning"), [])


@scenario
def each_break_reports_unconfirmed_publishes(run: Run) -> None:
    """A loss fails the running flush, or else the next one."""
    (a,) = run.start("a")
    client = run.client(a)
    client.needs("+flush")
    for count, is_running in (20, True), (7, False):
        run.line.freeze()
        client(f"burst news {count - 1} 100")
        client(f"publish news last{count} 0 none")
        is_sent = partial(run.line.swallowed["up"].count, f"last{count}".encode())
        wait_until("the client has sent all", PATIENCE, is_sent)
        running = client.begin("flush") if is_running else None
        run.line.cut()
        run.line.mend()
        client.expect(f"unconfirmed {count}")
        equal((running or client.begin("flush"))(), "error outcome_unknown")
        client("publish news back 0 none")
        client("flush")
    equal(client.events("unconfirmed"), ["20", "7"])
    equal(re.findall(r"up to (\d+) messages", str(client.events("warning"))), ["20", "7"])


@scenario
def flush_reports_a_refused_publish(run: Run) -> None:
    (a,) = run.start("a", "--limits-payload=1KiB")
    client = run.client(a)
    client.needs("+flush")
    client("publish news large 2000 none")
    equal(client.begin("flush")(), "error payload_too_large")
    client("publish news small 0 none")
    client("flush")


# Handles of subscriptions


@scenario
def handles_have_own_replays_and_positions(run: Run) -> None:
    (a,) = run.start("a")
    client, texts = run.client(a), numbers(7)
    client.needs("+readers")
    publish_all(client, "history:1", texts[:5])
    for handle, count in ("one", 2), ("two", 4):
        client(f"open {handle} history:1 {count}")
        client(f"read {handle}")
        receives(client, handle, texts[5 - count : 5])
    client("open unread history:1")
    publish_all(client, "history:1", ["5"])
    receives(client, "one", texts[3:6])
    for handle in "one", "unread":
        client(f"open after-{handle} history:1 {client(f'position {handle} history:1')}")
        client(f"read after-{handle}")
    client("read unread")
    publish_all(client, "history:1", ["6"])
    firsts = {"one": 3, "two": 1, "unread": 5, "after-one": 6, "after-unread": 5}
    for handle, first in firsts.items():
        client.expect(f"message {handle} 6")
        equal((handle, client.events(f"message {handle}")), (handle, texts[first:]))
    equal(client.events("gap"), [])


@scenario
def only_the_last_handle_unsubscribes(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    client.needs("+readers")
    observer = run.resources.enter_context(Redis.from_url(f"redis://{a.redis}"))
    for command in "open one news", "open two news", "read one", "read two":
        client(command)
    publish_all(client, "news", ["0"])
    receives(client, "one", ["0"])
    client("drop one")
    publish_all(client, "news", ["1", "2"])
    receives(client, "two", numbers(3))
    equal((client.events("message one"), observer.pubsub_channels("news")), (["0"], [b"news"]))
    client("drop two")
    wait_until("the client unsubscribes", PATIENCE, lambda: not observer.pubsub_channels("news"))


@scenario
def since_counts_from_the_subscribe(run: Run) -> None:
    """The loops begin when history has lost their first messages."""
    (a,) = run.start("a")
    client, texts = run.client(a), numbers(120)
    client.needs("+readers")
    publish_all(client, "history:1", texts[:5])
    handles = ("first", "2", 3), ("second", "3", 2), ("by-age", "4m", 0)
    for handle, since, _ in handles:
        client(f"open {handle} history:1 {since}")
    publish_all(client, "history:1", texts[5:])
    for handle, _, first in handles:
        client(f"read {handle}")
        client.expect(f"message {handle} {texts[-1]}")
        equal((gaps(client, handle), client.events(f"message {handle}")), ([], texts[first:]))


@scenario
def slow_reader_without_history_gets_a_gap(run: Run) -> None:
    """A handle holds 10,000 messages, or 8 MiB with their overhead."""
    (a,) = run.start("a")
    client = run.near_client(a)
    client.needs("+readers")
    client("subscribe fence")
    for topic, chunks, size in ("small", 20, 0), ("large", 21, 1000):
        client(f"open {topic} {topic}")
        for chunk in range(chunks):  # The node's mailbox has room for one chunk.
            client(f"burst {topic} 500 {size}")
            client(f"publish fence {topic}{chunk} 0 node")
            client.expect(f"message fence {topic}{chunk}")
        client(f"read {topic}")
    receives(client, "small", numbers(500) * 20)
    client.expect("gap large")
    kept = len(client.events("message large"))
    if kept != 10_000 and not 5_000 < kept <= (8 << 20) / 1000:
        raise Failed(f"the handle has kept {kept} messages")


@scenario
def slow_reader_catches_up_from_history(run: Run) -> None:
    """A handle holds 64 MiB. Large messages fill it with the least work."""
    rule = '[[namespace.rule]]\npattern = "orders"\nhistory = "1000 10m 120MB"\n'
    a = node_with_key(run, "*", f'\n[[namespace]]\nname = "default"\n{rule}')
    client, texts = run.near_client(a), numbers(83)
    client.needs("+readers")
    # The node sends a position only for the first handle of a topic.
    for command in "subscribe results", "open first orders", "open slow orders", "drop first":
        client(command)
    publish_all(client, "orders", texts[:-1], size=900_000)
    client("read slow results")
    receives(client, "slow", texts[:-1])
    publish_all(client, "orders", texts[-1:])
    receives(client, "slow", texts)
    receives(client, "results", texts)


# TLS and access keys


@scenario
def forbidden_calls_are_errors(run: Run) -> None:
    client = run.client(node_with_key(run, "news"))
    client.needs("+readers")
    for call in "open reader {}", "publish {} text 0 default", "track tab {} ann tab":
        equal((call, client.begin(call.format("secret"))()), (call, "error forbidden"))
        client(call.format("news"))


@scenario
def tls_client_follows_its_files(run: Run) -> None:
    (a,) = run.start("a")
    plain = run.client(a)
    plain.needs("+tls")
    plain("close")
    access, key, ca = (a.folder / name for name in ("access.toml", "app.key", "ca.pem"))
    a.flags, a.ca = (*a.flags, f"--access-file={access}"), ca
    run.variables = {"WAXWING_CA": str(ca), "WAXWING_KEY_FILE": str(key)}

    def replace_key() -> None:
        access.unlink(missing_ok=True)
        rights = [f"--{it}=*" for it in ("publish", "subscribe", "presence", "lease", "serve")]
        a.key = waxwing(a.program, "key", "create", f"--file={access}", *rights).strip()
        key.touch(0o600)
        key.write_text(a.key)

    def replace_authority() -> None:
        a.kill()
        for name in "ca.pem", "ca.key", "a.pem", "a.key":
            (a.folder / name).unlink(missing_ok=True)
        waxwing(a.program, "certs", "ca", cwd=a.folder)
        waxwing(a.program, "certs", "node", "a", "--host", a.grpc.split(":")[0], cwd=a.folder)
        a.start_again()
        a.wait_ready()

    def works(text: str) -> None:
        """Uses each kind of stream and channel."""
        calls = [f"publish news {text} 0 node", f"request echo {text} 30"]
        calls += ["who room 30000"] * client.has("+who")
        calls += [f"lease {text} 60 20"] * client.has("leases")

        for call in calls:
            wait_until(call, PATIENCE, partial(succeeds, client, call))
        client.expect(f"message news {text}")

    replace_key()
    replace_authority()
    client = run.client(a)
    client("subscribe news")
    client("serve echo")
    works("first")
    if client.has("+files"):
        replace_key()
        a.reload()
        client.expect("gap news")
        works("new-key")
        replace_authority()
        works("new-authority")
    earlier = len(client.events("warning"))
    key.write_text("")
    ca.write_text("no certificate")
    run.line.cut()
    run.line.mend()
    works("last-good")
    warnings = client.events("warning")[earlier:]
    counts = [sum(str(text) in it for it in warnings) for text in (key, ca, a.key)]
    equal(counts, [1, 1, 0] if client.has("+files") else [0, 0, 0])


# Presence


@scenario
def presence_moves_to_another_client(run: Run) -> None:
    a, b = run.start("ab")
    old, new = run.client(a), run.near_client(b)
    new("watch room")
    old("track tab room ann tab")
    new.expect("joined room ann")
    old("end tab 30")
    new("track tab room ann tab")
    old("track second room bob tab")
    new.expect("joined room bob")
    old("close")
    new.expect("left room bob", seconds=10)
    new("update tab typing")
    equal(new.events("left"), ["room bob"])


def track_ann_and(client: Client, own: str) -> None:
    """Tracks ann's tab, and a user who shows whether a node has this client's presences."""
    client("track tab room ann tab")
    client(f"track own room {own} tab")


def has_restored(client: Client, watcher: Client, own: str, joins: int = 1) -> None:
    def has_joined() -> bool:
        return len(watcher.events(f"joined room {own}")) == joins

    wait_until(f"{own} is back", PATIENCE, has_joined)
    client("update own back")  # Its answer follows those of all restoring tracks.


def ann_stays_with(new: Client, old: Client, watcher: Client) -> None:
    """Ann leaves only when both clients have ended her presence."""
    earlier = watcher.events("left")
    old("end tab 0")
    old("end own 0")
    wait_until("bob leaves", PATIENCE, lambda: "room bob" in watcher.events("left")[len(earlier) :])
    equal(watcher.events("left room ann"), [])
    new("update tab typing")
    new("end tab 0")
    watcher.expect("left room ann", seconds=15)


@scenario
def stalled_client_takes_no_presence_back(run: Run) -> None:
    a, b = run.start("ab")
    old, new = run.client(a), run.near_client(b)
    new("watch room")
    track_ann_and(old, "bob")
    new.expect("joined room bob")
    freeze(old.process.pid)
    new("track tab room ann tab")
    new.expect("left room bob", seconds=30 + PATIENCE)  # The linger of the session is over.
    os.kill(old.process.pid, signal.SIGCONT)
    has_restored(old, new, "bob", joins=2)
    ann_stays_with(new, old, new)


def restart_with_two_claims(run: Run, *, old_is_first: bool) -> None:
    """The old client does not know that the new one has ann's presence, so both restore it."""
    (a,) = run.start("a")
    clients = {"bob": run.client(a), "cat": run.client(a)}
    for own, client in clients.items():
        track_ann_and(client, own)
        freeze(client.process.pid)
    a.kill()
    a.start_again()
    a.wait_ready()
    watcher = run.near_client(a)
    watcher("watch room")
    for own in sorted(clients, reverse=not old_is_first):
        os.kill(clients[own].process.pid, signal.SIGCONT)
        has_restored(clients[own], watcher, own)
    ann_stays_with(clients["cat"], clients["bob"], watcher)


@scenario
def last_restoring_client_takes_no_presence(run: Run) -> None:
    restart_with_two_claims(run, old_is_first=False)


@scenario
def first_restoring_client_passes_its_presence_on(run: Run) -> None:
    restart_with_two_claims(run, old_is_first=True)


@scenario
def moving_client_waits_for_its_presence(run: Run) -> None:
    """The client's new node can't know which of the two clients has the user."""
    a, b = run.start("ab")
    new = run.near_client(a)
    old = run.near_client(b)
    old("watch room")
    track_ann_and(new, "cat")
    old.expect("joined room cat")
    track_ann_and(old, "bob")
    new("watch room")
    new.expect("joined room bob")
    during_drain(a, lambda: new("update own moving"))
    new("update own moved")
    ann_stays_with(new, old, old)


@scenario
def newest_handle_owns_a_presence(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    client.needs("handles")
    client("watch room")
    client("track old room ann tab")
    client.expect("joined room ann")
    client("track new room ann tab")
    client("update old late")
    client("end old 0")
    client("update new typing")
    equal(client.events("left"), [])
    client("end new 0")
    client.expect("left room ann")


@scenario
def end_during_an_outage_is_repeated(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a, timeout=3), run.near_client(a)
    other("watch room")
    client("track one room ann tab")
    client("track two room bob tab")
    other.expect("joined room bob")
    run.line.cut()
    client.expect("warning")
    client.begin("end one 0")()
    run.line.mend()
    other.expect("left room ann", seconds=15)
    equal(other.events("left"), ["room ann"])


# Leases


def stays_held(node: Node, holder: Client, seconds: int) -> None:
    try:
        node.run("lease", "acquire", "job", "--ttl=5s", f"--wait={seconds}s")
    except Failed as error:
        equal(
            ("another client holds" in str(error) or str(error), holder.events("lost")), (True, [])
        )
    else:
        raise Failed("another client has acquired the lease")


@timed
def lease_has_one_holder(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client.needs("leases")
    first = int(client("lease job 6 20"))
    equal(other.begin("lease job 6 0")(), "error lease_busy")
    run.line.round_trip += 1.1  # More than a sixth of the TTL.
    stays_held(a, client, 10)
    client("release job")
    equal(int(other("lease job 6 5")) > first, True)


@timed
def lease_outlives_a_frozen_node(run: Run) -> None:
    a, b, c = run.start("abc")
    leader = a.json("control", "status")["leader"]
    frozen, running = (b, c) if leader == "a" else (a, b)
    client = run.client(frozen)
    client.needs("leases")
    client("lease job 12 20")
    os.kill(frozen.pid, signal.SIGSTOP)
    stays_held(running, client, 15)


@scenario
def holder_learns_of_a_lost_lease(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    client.needs("leases")
    client("lease job 4 20")
    run.line.cut()
    client.expect("lost job", seconds=10)


# Groups


@timed
def leaving_member_loses_nothing(run: Run) -> None:
    a, b = run.start("ab", LONG_CONFIRM)
    leaving, staying, other = run.client(a), run.near_client(b), run.near_client(b)
    for member in (leaving, staying):
        member("join billing orders")
    burst = other.begin("burst orders 10000 0")
    leaving.expect("message orders")
    leaving("leave orders")
    equal(burst(), "ok")

    def handled() -> list[str]:
        return leaving.events("message orders") + staying.events("message orders")

    wait_until(lambda: f"{len(handled())} of 10000", PATIENCE, lambda: len(handled()) >= 10000)
    equal(sorted(handled()), sorted(numbers(10000)))
    equal(staying.events("gap"), [])


@scenario
def killed_member_causes_a_gap(run: Run) -> None:
    a, b = run.start("ab")
    killed, staying = run.client(a), run.near_client(b)
    killed("join billing orders")
    staying("publish orders 0 0 cluster")
    killed.expect("message orders 0")
    staying("join billing orders")
    killed.process.kill()
    staying.expect("gap orders")


@scenario
def member_and_requests_outlive_their_node(run: Run) -> None:
    a, _, _ = run.start("abc")
    client = run.client(a)
    equal(client.begin("request orders first 30")(), "error no_responders")
    client("join billing orders")
    unanswered = client.begin("request orders second 30")
    client.expect("message orders second")
    a.kill()
    equal(unanswered(), "error outcome_unknown")
    client.expect("gap orders")
    client("serve echo")
    equal(client("request echo again 30"), "again")

    def has_joined() -> list[str]:
        client("publish orders third 0 node")
        return client.events("message orders third")

    wait_until("the member has joined again", PATIENCE, has_joined)
    equal(len(client.events("message orders second")), 1)


@scenario
def kill_during_drain_causes_gap(run: Run) -> None:
    [a] = run.start("a")
    slow, other = run.client(a), run.client(a)
    slow("join billing orders 500")
    for number in numbers(20):
        other(f"publish orders {number} 0 node")
    other("join billing orders")
    other("join billing refunds")
    slow.begin("leave orders")
    wait_until("the member drains", PATIENCE, lambda: len(slow.events("message orders")) > 4)
    equal(gaps(other, "orders"), [])
    slow.process.kill()
    other.expect("gap orders")
    other("publish refunds later 0 node")
    receives(other, "refunds", ["later"])


@scenario
def service_skips_expired_requests(run: Run) -> None:
    [a] = run.start("a")
    service, caller = run.client(a), run.client(a)
    service("serve echo 1")
    equal(caller("request echo first 30"), "first")
    caller("publish echo wait:2000 0 node")
    service.expect("request echo wait:2000")
    equal(caller.begin("request echo late 1")().split()[0], "error")
    equal(caller("request echo next 30"), "next")
    # The last member receives the waiting requests when it leaves, so its client skips this one.
    caller("publish echo wait:2001 0 node")
    service.expect("request echo wait:2001")
    answer = caller.begin("request echo leaving 1")
    caller.begin("request nothing fence 30")()
    service("close")
    equal(answer().split()[0], "error")
    equal(service.events("request echo"), ["first", "wait:2000", "next", "wait:2001"])


@scenario
def reply_without_room_becomes_an_error(run: Run) -> None:
    """The link from b holds one reply while a is frozen."""
    [a] = run.start("a")
    [b] = run.start("b", "--limits-link-window=64KiB", "--limits-payload=42KiB")
    caller, service = run.client(a), run.client(b)
    service("serve echo")
    service("subscribe fence")
    equal(caller("request echo first 30"), "first")
    service.process.send_signal(signal.SIGSTOP)
    answers = [caller.begin(f"request echo {'x' * 40_000} 30") for _ in range(8)]
    wait_until("a has all requests", PATIENCE, lambda: a.status("pubsub")["published_total"] >= 9)
    caller("publish fence 0 0 cluster")
    os.kill(a.pid, signal.SIGSTOP)
    service.process.send_signal(signal.SIGCONT)
    wait_until(
        "the service has answered", PATIENCE, lambda: len(service.events("request echo")) > 4
    )
    equal(service.begin("request nothing fence 30")(), "error no_responders")
    os.kill(a.pid, signal.SIGCONT)
    equal({answer().rstrip("x") for answer in answers} - {"ok "}, {"error reply_lost"})


@scenario
def frozen_service_gets_few_requests(run: Run) -> None:
    """Credit shows which member finishes its messages, also on another node."""
    a, b = run.start("ab")
    caller, healthy, frozen = run.client(a), run.client(a), [run.client(a), run.client(b)]
    for service in healthy, *frozen:
        service("serve echo")
    for service in frozen:
        os.kill(service.process.pid, signal.SIGSTOP)
    answers = [caller.begin("request echo wait:100 1")() for _ in range(30)]
    failed = [answer for answer in answers if not answer.startswith("ok")]
    if len(failed) > 6:
        raise Failed(f"{len(failed)} of 30 requests went to frozen services")


# Closing


@timed
def close_sends_all_publishes(run: Run) -> None:
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    other("subscribe news")
    client("burst news 2000 1000")
    client("close")
    client.process.kill()
    run.line.cut()
    receives(other, "news", numbers(2000))
    equal(client.events("warning"), [])


@scenario
def close_reports_what_is_left(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    run.line.freeze()
    client("burst news 20 100")
    client("close")
    equal(re.findall(r"up to (\d+) messages", client.expect("warning")), ["20"])


@scenario
def close_sends_for_a_minute(run: Run) -> None:
    """The messages need two minutes, and the node's messages keep the connection."""
    (a,) = run.start("a")
    client, other = run.client(a), run.near_client(a)
    client("subscribe down")
    run.line.bits = 6e4
    other("burst down 900 1000")
    client("burst news 900 1000")
    started, close = time.monotonic(), client.begin("close")
    wait_until("the client has closed", 60 + SLACK, lambda: close.text)
    if time.monotonic() - started < 59:
        raise Failed(f"the client has given up after {time.monotonic() - started:.1f} s")
    equal(len(re.findall(r"up to \d+ messages", client.expect("warning"))), 1)


@scenario
def close_fails_calls_without_a_connection(run: Run) -> None:
    (a,) = run.start("a")
    client = run.client(a)
    run.line.cut()
    client.expect("warning")
    calls = ["publish news text 0 node", "publish news text 0 node a-key", "subscribe news"]
    calls += ["track tab room ann tab", "watch room", "request echo text 50"]
    others = ["join billing orders", "serve echo"]  # A client may fail these at once.
    calls += ["who room"] * client.has("+who") + ["lease job 6 50"] * client.has("leases")
    refused, answers = run.line.refused, [client.begin(call) for call in calls + others]
    wait_until("more tries fail", PATIENCE, lambda: run.line.refused >= refused + 8)
    client("close")
    wrong = {it.command: it() for it in answers if it() != "error closed"}
    allowed = {(call, "error no_node") for call in others}
    if any("closed before it joined" in it for it in client.events("warning")):
        allowed |= {(call, "ok") for call in others}  # Python's released calls return.
    equal(wrong.items() - allowed, set())

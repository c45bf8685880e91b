"""Compare the replies of the Redis port with those of redis-server.

    differential.py REDIS_SERVER HOST:PORT [HOST:PORT ...]     [--seed N] [--rounds N]

The script starts REDIS_SERVER (a path) on a free port and sends the same bytes to both servers. It
runs fixed scenarios first, then random commands on several connections.

With several addresses, the script runs twice. The first run uses only the first node. The second run
spreads the connections over the nodes, and the cluster must return the same counts as one Redis.

The exit code is 0 if all differences are listed in KNOWN.
"""
import itertools
import random
import re
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from commands import SCENARIOS, random_commands, random_globs

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import free_port  # noqa: E402

PATIENCE_S = 5
# Scenarios for a single node, because a node lists and kills only its own clients.
OF_ONE_NODE = {"CLIENT KILL"}
# Time after which the counts of other nodes are current, also on a busy machine.
COUNTS_FOLLOW_S = 0.4

# Intended differences: the reply of Redis, and the reply of Waxwing. Both match at the beginning.
KNOWN = [
    # Waxwing rejects commands for data, and scripts that do more than publish.
    (rb"[\s\S]*", rb"-ERR .*, but this is Waxwing, which has only pub/sub"),
    # Waxwing rejects a length that is too long after its first digits.
    (rb"-ERR Protocol error: too big bulk count string", rb"-ERR Protocol error: invalid bulk length"),
    # HELP lists other subcommands.
    (rb"\*\d+\r\n\+[A-Z]+ <subcommand>", rb"\*\d+\r\n\+[A-Z]+ (\[?<subcommand>)"),
]


def masked(reply):
    """Return the reply without client ids and versions, which always differ."""
    reply = re.sub(rb"\r\n\$2\r\nid\r\n:\d+", b"\r\n$2\r\nid\r\n:ID", reply)
    reply = re.sub(rb"\$7\r\nversion\r\n\$\d+\r\n[0-9.]+", b"version", reply)
    return reply


class Lost(Exception):
    pass


def end_of(data, at=0):
    """Return the end of the reply at `at`, or None if the reply is incomplete."""
    line = data.find(b"\r\n", at)
    if line < 0:
        return None
    mark, text, after = data[at : at + 1], data[at + 1 : line], line + 2
    if mark in b"+-:_,#(":
        return after
    count = int(text)
    if count < 0:
        return after
    if mark in b"$=":
        return after + count + 2 if len(data) >= after + count + 2 else None
    if mark not in b"*~>%":
        raise Lost(f"not a valid reply: {data[at:at + 40]!r}")
    for _ in range(count * (2 if mark == b"%" else 1)):
        after = end_of(data, after)
        if after is None:
            return None
    return after


class Connection:
    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self.data, self.closed = b"", False

    def send(self, data):
        try:
            self.socket.setblocking(True)
            self.socket.settimeout(PATIENCE_S)
            self.socket.sendall(data)
        except OSError:
            pass  # The server closed the connection. `fill` detects that.
        finally:
            self.socket.setblocking(False)

    def fill(self):
        while not self.closed:
            try:
                more = self.socket.recv(1 << 16)
            except BlockingIOError:
                return
            except OSError:
                more = b""
            self.data += more
            self.closed = not more

    def take(self):
        """Return all complete replies received so far."""
        self.fill()
        replies, at = [], 0
        while at < len(self.data):
            end = end_of(self.data, at)
            if end is None:
                break
            replies.append(masked(self.data[at:end]))
            at = end
        self.data = self.data[at:]
        return replies + ([b"(closed)"] if self.closed and not self.data else [])


class Server:
    def __init__(self, addresses):
        self.addresses, self.connections = addresses, {}

    def connection(self, name):
        if name not in self.connections:
            self.connections[name] = Connection(self.addresses[len(self.connections) % len(self.addresses)])
        return self.connections[name]

    def end(self):
        for connection in self.connections.values():
            connection.socket.close()
        self.connections = {}


class Stock(Server):
    """The redis-server to compare with.

    Redis has one thread. It has sent its replies when it has answered PINGs on another connection.
    """

    def __init__(self, address):
        super().__init__([address])
        self.control = Connection(address)

    def settle(self):
        for _ in range(3):
            self.control.send(b"PING\r\n")
            until = time.monotonic() + PATIENCE_S
            while not self.control.take():
                if time.monotonic() > until:
                    raise Lost("redis-server does not reply to PING")


def encode(words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def is_known(stock, ours):
    return any(re.match(one, stock) and re.match(other, ours) for one, other in KNOWN)


MESSAGE = re.compile(rb">[34]\r\n\$\d+\r\n[ps]?message\r\n")


def in_any_order(replies):
    """Return the replies in an order that is equal for equal servers.

    These replies have no fixed order:

    - the names in replies to an unsubscribe without arguments; their counts are in order
    - copies of one message that matches several patterns
    - RESP3 messages among other replies
    """
    replies = [one for one in replies if not MESSAGE.match(one)] + [one for one in replies if MESSAGE.match(one)]
    replies = [b"".join(sorted(run)) for _, run in itertools.groupby(replies, key=same_message)]
    runs, names = [], []
    for reply in replies:
        found = re.match(rb"([>*]3\r\n\$\d+\r\n(?:p|s)?unsubscribe\r\n)\$\d+\r\n([\s\S]*)\r\n(:\d+\r\n)$", reply)
        if found:
            names.append(found[2])
            runs.append(found[1] + found[3])
        else:
            runs.append(reply)
    return runs + sorted(names)


def same_message(reply):
    """Return a key that is equal for adjacent copies of one pattern message."""
    found = re.match(rb"[*>]4\r\n\$8\r\npmessage\r\n\$(\d+)\r\n", reply)
    if not found:
        same_message.last = object()
        return same_message.last
    return reply[found.end() + int(found[1]) :]


def compare(stock, ours, steps, spread):
    """Run the steps on both servers. Return a list of the first differences."""
    problems = []
    for step in steps:
        name, words = step[0], step[1:]
        if words == ("CONNECT",):
            stock.connection(name)
            ours.connection(name)
            continue
        raw = words[0] if len(words) == 1 and isinstance(words[0], bytes) else encode(words)
        stock.connection(name).send(raw)
        ours.connection(name).send(raw)
        stock.settle()
        wanted = {one: connection.take() for one, connection in stock.connections.items()}
        got = {one: [] for one in wanted}
        until = time.monotonic() + PATIENCE_S
        while any(len(got[one]) < len(wanted[one]) for one in wanted) and time.monotonic() < until:
            for one in wanted:
                connection = ours.connection(one)
                more = connection.take()
                if more == [b"(closed)"] and got[one][-1:] == more:
                    continue
                got[one] += more
            time.sleep(0.0005)
        for one in wanted:
            left, right = in_any_order(wanted[one]), in_any_order(got[one])
            same = all(a == b or is_known(a, b) for a, b in itertools.zip_longest(left, right, fillvalue=b""))
            if not same:
                problems.append(f"after {step!r}\n      {one} of Redis:   {wanted[one]!r}\n      {one} of Waxwing: {got[one]!r}")
        if problems:
            return problems
        if spread and b"subscribe" in raw.lower() or spread and any(w in raw.lower() for w in (b"reset", b"quit", b"kill")):
            time.sleep(COUNTS_FOLLOW_S)
    time.sleep(0.02)
    stock.settle()
    for one in list(stock.connections):
        left, right = stock.connections[one].take(), ours.connection(one).take()
        if left != right:
            problems.append(f"at the end\n      {one} of Redis:   {left!r}\n      {one} of Waxwing: {right!r}")
    return problems


def main():
    arguments, options = [], {"--seed": str(random.randrange(1 << 32)), "--rounds": "40"}
    given = iter(sys.argv[1:])
    for one in given:
        if one in options:
            options[one] = next(given)
        else:
            arguments.append(one)
    if len(arguments) < 2:
        sys.exit(__doc__)
    seed, rounds = int(options["--seed"]), int(options["--rounds"])
    redis_server, nodes = arguments[0], arguments[1:]
    port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        log = open(f"{folder}/log", "w")
        command = [redis_server, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--appendonly", "no", "--dir", folder]
        process = subprocess.Popen(command + ["--enable-debug-command", "yes"], stdout=log, stderr=log)
        try:
            until = time.monotonic() + 20
            while True:
                try:
                    stock = Stock(f"127.0.0.1:{port}")
                    stock.settle()
                    break
                except OSError:
                    if time.monotonic() > until:
                        sys.exit(f"{redis_server} does not start: {open(f'{folder}/log').read()}")
                    time.sleep(0.05)
            failed = passed = 0
            for spread in [False, True] if len(nodes) > 1 else [False]:
                ours = Server(nodes if spread else nodes[:1])
                cases = list(SCENARIOS.items())
                for number in range(rounds // (8 if spread else 1)):
                    rng = random.Random(f"{seed}/{number}")
                    cases.append((f"random commands {number} (--seed {seed})", random_commands(rng)))
                    cases.append((f"random patterns {number} (--seed {seed})", random_globs(rng)))
                for name, steps in cases:
                    if spread and name in OF_ONE_NODE:
                        continue
                    # Each case starts without subscriptions of the previous case.
                    problems = compare(stock, ours, steps, spread)
                    stock.end()
                    ours.end()
                    stock.settle()
                    if spread:
                        time.sleep(COUNTS_FOLLOW_S)
                    else:
                        wait_empty(nodes[0])
                    if problems:
                        failed += 1
                        print(f"DIFFERENT: {name}{' (spread over nodes)' if spread else ''}: " + "\n    ".join(problems))
                    else:
                        passed += 1
            print(f"differential: {passed} equal, {failed} different, compared with Redis {version(stock)}")
            sys.exit(1 if failed else 0)
        finally:
            process.kill()
            process.wait()


def wait_empty(node):
    """Wait until the node counts no subscriptions of the previous case."""
    control = Connection(node)
    until = time.monotonic() + PATIENCE_S
    while time.monotonic() < until:
        control.send(encode(["PUBSUB", "CHANNELS"]) + encode(["PUBSUB", "NUMPAT"]) + encode(["PUBSUB", "SHARDCHANNELS"]))
        replies = []
        while len(replies) < 3 and time.monotonic() < until:
            replies += control.take()
        if replies == [b"*0\r\n", b":0\r\n", b"*0\r\n"]:
            break
    control.socket.close()


def version(stock):
    stock.control.send(b"INFO server\r\n")
    until = time.monotonic() + PATIENCE_S
    while time.monotonic() < until:
        for reply in stock.control.take():
            return re.search(rb"redis_version:(\S+)", reply)[1].decode()
    return "?"


if __name__ == "__main__":
    main()

"""Database changes for Supabase clients: checks of policies in SQL, and deliveries by a node."""

from __future__ import annotations

import base64
import hmac
import json
import secrets
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median, quantiles

from nodes import Failed, Node, run, temporary_nodes, wait_until
from postgres import Postgres, as_owner, programs, temporary_postgres

from measurements.live_load import Crowd, Page
from measurements.pages import start_for_pages
from measurements.report import Report, progress, shown
from measurements.state import heading

PARTS = ("checks", "deliveries")
#: User n is in the team n % TEAMS, and so is row n. Both policies show a user the team's rows.
TEAMS = 20
BATCH = 20
#: The lowest ratio of checks to look-ups that is the goal.
GOAL = 2
POLICIES = {
    "simple": "team = auth.team()",
    "subquery": "EXISTS (SELECT FROM members m WHERE m.team = subquery.team AND name = auth.uid())",
}
SCHEMA = """
CREATE ROLE authenticated;
CREATE SCHEMA auth;
GRANT USAGE ON SCHEMA auth TO authenticated;
CREATE FUNCTION auth.uid() RETURNS text LANGUAGE sql STABLE
  RETURN current_setting('request.jwt.claims', true)::jsonb ->> 'sub';
CREATE FUNCTION auth.team() RETURNS int LANGUAGE sql STABLE
  RETURN (current_setting('request.jwt.claims', true)::jsonb ->> 'team')::int;
CREATE TABLE members (name text, team int, PRIMARY KEY (name, team));
GRANT SELECT ON members TO authenticated;
INSERT INTO members SELECT 'user' || n, n % {teams} FROM generate_series(0, {users} - 1) n;
CREATE TABLE users AS SELECT n, json_build_object(
  'sub', 'user' || n, 'team', n % {teams}, 'role', 'authenticated')::text AS claims
FROM generate_series(0, {users} - 1) n;
"""
TABLE = """
CREATE TABLE {table} (
  id serial PRIMARY KEY,
  team int GENERATED ALWAYS AS (id % {teams}) STORED,
  body text DEFAULT repeat('x', 100));
INSERT INTO {table} SELECT FROM generate_series(1, 10000);
ALTER TABLE {table} ENABLE ROW LEVEL SECURITY;
CREATE POLICY team ON {table} FOR SELECT TO authenticated USING ({policy});
GRANT SELECT ON {table} TO authenticated;
SELECT waxwing.watch('{table}', roles => '{{authenticated}}');

CREATE FUNCTION look_up_{table}(tokens text[], OUT visible int) LANGUAGE plpgsql AS $$
DECLARE
  claims text;
BEGIN
  visible := 0;
  FOR wanted IN 1..{batch} LOOP
    FOREACH claims IN ARRAY tokens LOOP
      PERFORM set_config('role', 'authenticated', true),
        set_config('request.jwt.claims', claims, true);
      visible := visible + EXISTS (SELECT FROM {table} WHERE id = wanted)::int;
    END LOOP;
  END LOOP;
END $$;
ANALYZE;
"""
CHECK = """
SELECT waxwing.changes_check('default', 'authenticated', id::text, $${request}$$)
FROM waxwing.role_watches WHERE relation = '{table}'::regclass
"""
ISSUER = """
[[issuer]]
name = "bench"
algorithm = "HS256"
secret_file = "secret"
audience = "waxwing"
namespaces = ["default"]
subscribe = ["bench"]
"""


class Session:
    """An open connection to PostgreSQL, so that no figure includes the start of psql."""

    def __init__(self, process: subprocess.Popen[str]):
        assert process.stdin
        assert process.stdout
        self.input, self.output = process.stdin, process.stdout

    def send(self, statement: str) -> None:
        self.input.write(f"{statement};\n\\echo end\n")
        self.input.flush()

    def result(self) -> str:
        lines = ""
        while (line := self.output.readline()) != "end\n":
            if not line:
                raise Failed("psql has ended; its error is above")
            lines += line
        return lines

    def timed(self, statement: str) -> tuple[str, float]:
        """The rows of a statement as text, and its seconds."""
        began = time.monotonic()
        self.send(statement)
        return self.result(), time.monotonic() - began


@contextmanager
def connect(server: Postgres) -> Iterator[Session]:
    command = [str(programs() / "psql"), "-XAtq", "--set=ON_ERROR_STOP=1", server.url]
    options = {**as_owner(), "stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, text=True, **options) as process:
        try:
            yield Session(process)
        finally:
            process.kill()


def check(session: Session, table: str) -> tuple[list[list[int]], float]:
    """For each user, the rows that `changes_check` shows; and the seconds of its calls."""
    rows = session.timed(f"SELECT t FROM {table} t WHERE id <= {BATCH} ORDER BY id")[0].split()
    tokens = session.timed("SELECT claims FROM users ORDER BY n")[0].splitlines()
    keys = [*range(1, BATCH + 1)]
    viewers = [{"claims": one, "rows": [], "keys": keys, "filters": []} for one in tokens]
    seen: list[list[int]] = []
    total = 0.0
    # A call ends after half a second, and leaves the other users for the next one.
    while rest := viewers[len(seen) :]:
        members = {"rows": rows, "looks_up": True, "viewers": rest}
        request = json.dumps(members, separators=(",", ":"))
        answer, seconds = session.timed(CHECK.format(table=table, request=request))
        results = json.loads(answer)["viewers"]
        if not results or any("error" in result for result in results):
            raise Failed(f"the check of `{table}` has failed: {answer[-300:]}")
        seen += [result["rows"] for result in results]
        total += seconds
    return seen, total


def measure_checks(session: Session, users: int, rounds: int) -> None:
    table = heading("Policy", "Checks/s", "Look-ups/s", "Ratio", "Goal", "Verdict")
    expected = [[n for n in range(1, BATCH + 1) if (n - u) % TEAMS == 0] for u in range(users)]
    for name in POLICIES:
        checks, look_ups = [], []
        # The first round fills the caches.
        for _ in range(rounds + 1):
            seen, seconds = check(session, name)
            if seen != expected:
                raise Failed(f"the check of `{name}` shows wrong rows")
            checks.append(users * BATCH / seconds)
            answer, seconds = session.timed(f"SELECT look_up_{name}(array_agg(claims)) FROM users")
            if int(answer) != sum(map(len, expected)):
                raise Failed(f"the look-ups of `{name}` show a wrong number of rows: {answer}")
            look_ups.append(users * BATCH / seconds)
        ours, theirs = median(checks[1:]), median(look_ups[1:])
        verdict = "reached" if ours / theirs >= GOAL else "under the goal"
        table.row(
            name, f"{ours:,.0f}", f"{theirs:,.0f}", f"{ours / theirs:.2f}", f"{GOAL}", verdict
        )


def token(secret: str, user: int) -> str:
    def encoded(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    claims = {"iss": "bench", "aud": "waxwing", "exp": int(time.time()) + 3600}
    claims |= {"sub": f"user{user}", "team": user % TEAMS, "role": "authenticated"}
    text = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return f"{text}.{encoded(hmac.digest(secret.encode(), text.encode(), 'sha256'))}"


@contextmanager
def waxwing(program: Path, url: str, secret: str) -> Iterator[Node]:
    """A node that accepts the tokens of this secret."""
    with temporary_nodes(1) as (node,):
        access, secret_file = node.folder / "access.toml", node.folder / "secret"
        secret_file.touch(0o600)
        secret_file.write_text(secret)
        node.key = run(program, "-q", "key", "create", "--file", access, "--admin").strip()
        access.write_text(access.read_text() + ISSUER)
        start_for_pages(program, [node], "--access-file", access, "--database-url", url)
        wait_until("the node dispatches", 30, lambda: node.status("database").get("is_dispatcher"))
        yield node


class Subscribers:
    """A page for each user. All subscribe to the inserts of one table."""

    def __init__(self, crowd: Crowd, session: Session, table: str):
        self.crowd, self.session, self.table = crowd, session, table
        self.pages: list[Page] = []

    def join(self, node: Node, secret: str, users: int, has_filter: bool) -> None:
        for user in range(users):
            binding = {"event": "INSERT", "schema": "public", "table": self.table}
            if has_filter:
                binding["filter"] = f"team=eq.{user % TEAMS}"
            join = {"config": {"postgres_changes": [binding]}, "access_token": token(secret, user)}
            page = self.crowd.join(Page(node, "/realtime/v1", "realtime:bench", join))
            self.pages.append(page)
            self.crowd.wait_frame([page])
            if json.loads(page.frames[0])[4]["status"] != "ok":
                raise Failed(f"the node refuses a join: {page.frames[0]!r}")
        self.crowd.wait("each page is subscribed", self.pages, lambda page: len(page.frames) > 1)
        for page in self.pages:
            page.frames.clear()

    def insert(self, rows: int) -> tuple[int, float]:
        """Commits rows. Returns the deliveries, and the seconds from COMMIT to the last one."""
        insert = f"INSERT INTO {self.table} SELECT FROM generate_series(1, {rows}) RETURNING id"
        ids = [int(line) for line in self.session.timed(f"BEGIN; {insert}")[0].split()]
        teams = [[row for row in ids if row % TEAMS == team] for team in range(TEAMS)]
        expected = {page: teams[user % TEAMS] for user, page in enumerate(self.pages)}
        receivers = [page for page in self.pages if expected[page]]

        def has_all(page: Page) -> bool:
            has_ended = bool(page.frames) and b'"phx_error"' in page.frames[-1]
            return has_ended or len(page.frames) >= len(expected[page])

        began = time.monotonic()
        self.session.send("COMMIT")
        self.crowd.wait("each page receives its rows", receivers, has_all)
        seconds = time.monotonic() - began
        self.session.result()
        self.crowd.read(0)
        for page in self.pages:
            frames = [json.loads(frame) for frame in page.frames]
            if others := [frame for frame in frames if frame[3] != "postgres_changes"]:
                raise Failed(f"a page has received {others[0]}")
            if [frame[4]["data"]["record"]["id"] for frame in frames] != expected[page]:
                raise Failed("a page has not received exactly the rows of its team, in order")
            page.frames.clear()
        return sum(map(len, expected.values())), seconds

    def figures(self, rows: int, rounds: int, samples: int) -> list[str]:
        self.insert(BATCH)
        bursts = [self.insert(rows) for _ in range(rounds)]
        seconds = median(seconds for _, seconds in bursts)
        times = []
        for _ in range(samples):
            self.crowd.rest(0.02)
            times.append(1000 * self.insert(1)[1])
        p99 = quantiles(times, n=100, method="inclusive")[-1]
        rates = [f"{rows / seconds:,.0f}", f"{bursts[0][0] / seconds:,.0f}"]
        return [*rates, shown(median(times), "ms"), shown(p99, "ms")]


def measure(
    program: Path, report: Report, only: list[str], users: int, rows: int, samples: int, rounds: int
) -> None:
    """Checks of row policies per second, and database changes for Supabase clients.

    --users users with different tokens form 20 teams, and a policy shows each user the rows of
    its team. One policy compares a column with a claim. The other has a subquery.

    `checks` needs no node. One call of waxwing.changes_check checks 20 rows for all users. It takes
    turns with a function that looks up each row by its primary key for each user. The goal does
    not change the exit code.

    `deliveries` uses one node, and a WebSocket for each user, with and without an eq filter for the
    team. The rates are those of transactions with --rows rows. The times are those of --samples
    single rows. Both count from the start of COMMIT until the last subscriber has its last row.

    This needs PostgreSQL, which runs with its default settings.
    """
    if users < TEAMS or rows < TEAMS or samples < 2 or rounds < 1:
        raise Failed(f"give --users and --rows at least {TEAMS}, --samples 2, and --rounds 1")
    with temporary_postgres() as server, connect(server) as session:
        progress(f"PostgreSQL {server.sql('SHOW server_version').split()[0]}")
        run(program, "database", "migrate", "--database", server.url)
        server.sql(SCHEMA.format(teams=TEAMS, users=users))
        for name, policy in POLICIES.items():
            server.sql(TABLE.format(table=name, policy=policy, teams=TEAMS, batch=BATCH))
        if "checks" in only:
            measure_checks(session, users, rounds)
        if "deliveries" not in only:
            return
        table = heading("Policy", "Filter", "Rows/s", "Deliveries/s", "One row, p50", "p99")
        secret = secrets.token_hex(32)
        for name in POLICIES:
            for kind in ("none", "eq"):
                with (
                    report.attempt(f"policy {name}, filter {kind}"),
                    waxwing(program, server.url, secret) as node,
                    connect(server) as writer,
                    Crowd() as crowd,
                ):
                    subscribers = Subscribers(crowd, writer, name)
                    subscribers.join(node, secret, users, kind == "eq")
                    table.row(name, kind, *subscribers.figures(rows, rounds, samples))
                    crowd.leave(subscribers.pages)
                    node.end()

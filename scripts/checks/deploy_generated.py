"""Runs the files of `waxwing init --for`, with a real Caddy in front of the nodes.

    deploy_generated.py WAXWING [PLATFORM]      as root

For systemd, apply.sh installs on three hosts, which are namespaces of this machine. `ssh` and
`systemctl` are stand-ins. Chromium has examples/first-app open, while the nodes restart and both
secrets are replaced as docs/production.md says. With `host`, one host with a database and the
backend grows to three hosts, and then to five. For Compose and Kubernetes, only the settings, the
health checks and the Caddyfile run. For Kubernetes, nodes also freeze behind Caddy.

Caddy uses its local authority for the domain. No trust store receives this authority.
"""

from __future__ import annotations

import itertools
import json
import os
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import Any

import yaml
from deploy_nodes import IPV4, SCRIPTS, Container, Deployment, shell, started
from nodes import ENVIRONMENT, Failed, run, wait_until
from postgres import temporary_postgres
from waxwing_client import WaxwingError
from waxwing_client.http import Http

DOMAIN = "live.shop.local"
APP_URL = "http://localhost:8000"
GATEWAY = f"{IPV4[0]}1"
HOSTS = {name: f"{IPV4[0]}{number}" for number, name in enumerate("abc", 2)}

#: Makes a host from new namespaces. Its changes of /etc and /var stay in its folder.
BOOT = """
    mount -t tmpfs host "$HOST/memory"; cd "$HOST/memory"; mkdir upper work; cp /etc/hosts .
    mount -t overlay etc -o lowerdir=/etc,upperdir=upper,workdir=work /etc; cp hosts /etc/hosts
    sed -i "s/.* ${HOST##*/}$/127.0.1.1 ${HOST##*/}/" /etc/hosts  # as Debian's installer writes it
    mount --bind "$HOST/lib" /var/lib; mount --bind "$HOST/log" /var/log; mount -t tmpfs run /run
    touch "$HOST/bin/waxwing"; mount --bind "$PROGRAM" "$HOST/bin/waxwing"
    cp "$SYSTEMCTL" "$HOST/bin/systemctl"; ln -s systemctl "$HOST/bin/journalctl"
    mount --rbind "$HOST/bin" /usr/local/bin
    echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
    ip link set lo up; touch "$HOST/booted"
    while true; do sleep 1000; done
"""
#: Takes `-l root HOST COMMAND`.
SSH = """#!/bin/sh
ns=/proc/$(cat "$(dirname "$0")/$3.pid")/ns
exec nsenter --net=$ns/net --mount=$ns/mnt --pid=$ns/pid_for_children \
    env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin sh -c "$4"
"""
#: A backend that serves its files. Its user may be unable to run this script's Python.
SERVE = """#!/bin/sh -eu
[ "$*" != install ] || exec touch healthz
test ! -e .env -a -n "$SECRET_KEY" -a -n "$DATABASE_URL" -a -n "$WAXWING_APP"
exec caddy file-server --listen "$HOST:$PORT"
"""


class Project:
    """The folder of an application, after `waxwing init --for`."""

    def __init__(self, program: Path, folder: Path, *platform: str):
        self.program, self.folder, self.files = program, folder, folder / "waxwing-deploy"
        self.tools = folder / "tools"
        self.tools.mkdir(parents=True)
        self.run("init", "--name", "shop")
        if platform:
            self.run("init", "--for", *platform, "--domain", DOMAIN, f"--set=APP_URL={APP_URL}")

    def run(self, *arguments: object) -> str:
        return run(self.program, *arguments, cwd=self.folder).strip()

    def add_tool(self, name: str, text: str) -> None:
        (self.tools / name).write_text(text)
        (self.tools / name).chmod(0o755)

    def apply(self, *arguments: str) -> None:
        more = {"PATH": f"{self.tools}:{os.environ['PATH']}", "WAXWING_BIN": str(self.program)}
        command = ["waxwing-deploy/apply.sh", *arguments]
        subprocess.run(command, cwd=self.folder, env=ENVIRONMENT | more, check=True, timeout=300)


@contextmanager
def process(command: list[str], **options: Any) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, text=True, **options) as child:
        try:
            yield child
        finally:
            child.kill()


def get(data: Path, path: str, accept: str = "*/*", seconds: float = 30) -> HTTPResponse:
    """Sends the request of a page to Caddy, whose data is in this folder."""
    context = ssl.create_default_context(cafile=data / "pki/authorities/local/root.crt")
    connection = HTTPSConnection(DOMAIN, timeout=seconds, context=context)
    connection.request("GET", path, headers={"Origin": APP_URL, "Accept": accept})
    return connection.getresponse()


def open_events(data: Path, token: str) -> HTTPResponse:
    return get(data, f"/v1/events?topic=room:1&access_token={token}", "text/event-stream")


def token_of(app: str) -> str:
    return Http(app=app).token("ann", subscribe="room:1")


def wait_for_caddy(data: Path, app: str) -> HTTPResponse:
    def stream() -> HTTPResponse | None:
        with suppress(OSError):
            events = open_events(data, token_of(app))
            # A starting node refuses with the status 200, so that an `EventSource` tries again.
            if events.status == 200 and b"event: close\n" not in itertools.islice(events, 2):
                return events
        return None

    return wait_until("an event stream opens through Caddy", 60, stream)


def compose(project: Project) -> list[Container]:
    text = (project.files / "compose.yaml").read_text()
    services = yaml.safe_load(text.replace("${NODE_MEMORY:-0}", "1GiB"))["services"]
    containers = []
    for name, address in HOSTS.items():
        settings = services[name]["environment"] | variables(project, *services[name]["env_file"])
        for volume in services[name]["volumes"]:
            source, target = volume.split(":")[:2]
            path = str(project.files / source)
            settings = {key: value.replace(target, path) for key, value in settings.items()}
        containers.append(Container(address, [name], settings))
    return containers


def kubernetes(project: Project) -> list[Container]:
    """A pod sees only the files that kustomization.yaml puts into its volumes."""
    kustomization = yaml.safe_load((project.files / "kustomization.yaml").read_text())
    generators = kustomization["secretGenerator"] + kustomization["configMapGenerator"]
    objects = {one["name"]: one for one in generators}
    manifest = yaml.safe_load_all((project.files / "nodes.yaml").read_text())
    kinds = {one["kind"]: one for one in manifest}
    pod, size = kinds["StatefulSet"]["spec"]["template"]["spec"], project.folder / "expect"
    size.write_text(kinds["ConfigMap"]["data"]["expect"])
    objects["waxwing-size"] = {"files": [size]}
    (container,) = pod["containers"]
    mounts = {one["name"]: one["mountPath"] for one in container["volumeMounts"]}
    paths = {}
    for volume in pod["volumes"]:
        name = volume["secret"]["secretName"] if "secret" in volume else volume["configMap"]["name"]
        for file in objects[name]["files"]:
            paths[f"{mounts[volume['name']]}/{Path(file).name}"] = str(project.files / file)
    shared = variables(project, *objects[container["envFrom"][0]["secretRef"]["name"]]["envs"])
    containers = []
    for index, address in enumerate(HOSTS.values()):
        name = f"waxwing-{index}"
        replaced = {"$(POD_NAME)": name, "$(POD_NAMESPACE)": "default", "$(POD_IP)": address}
        replaced |= paths | {"$(NODES)": "3", mounts["data"]: str(project.folder / name)}
        settings = {one["name"]: one["value"] for one in container["env"] if "value" in one}
        for old, new in replaced.items():
            settings = {key: value.replace(old, new) for key, value in settings.items()}
        names = [f"{name}.waxwing-nodes", "waxwing-nodes", "waxwing-ready", "waxwing"]
        containers.append(Container(address, names, shared | settings))
    return containers


def variables(project: Project, file: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in (project.files / file).read_text().splitlines())


@contextmanager
def frozen(pids: list[int], what: str) -> Iterator[None]:
    """Stops these processes during the block, in which no request may time out."""
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    except TimeoutError:
        raise Failed(f"{what} hangs at a frozen node") from None
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def check_frozen_nodes(data: Path, app: str, pids: list[int], events: HTTPResponse) -> None:
    """Caddy's time limits end requests to frozen nodes, but no long poll and no open stream."""
    # Caddy has no idle connection yet, so each of these requests begins with a TLS handshake.
    for pid in pids:
        with frozen([pid], "a new event stream"), open_events(data, token_of(app)) as stream:
            if stream.status != 200:
                raise Failed(f"no other node takes the event stream: {stream.status}")

    def quiet_poll_ends() -> bool:
        path = f"/socket/longpoll?vsn=2.0.0&token={token_of(app)}"
        session = json.load(get(data, path))["token"]
        return bool(json.load(get(data, f"{path}&token={session}"))["status"] == 204)

    # The client changes its node when Caddy uses a thawed one again.
    wait_until("a long poll without messages is answered", 60, quiet_poll_ends)
    with frozen(pids, "a request on an open connection"):
        if (status := get(data, "/healthz", seconds=60).status) != 504:
            raise Failed(f"frozen nodes answer with {status}")

    def arrives() -> bool:
        with suppress(WaxwingError):
            Http(app=app).publish("room:1", "thawed", confirm="cluster")
        return events.readline() == b"data: thawed\n"

    wait_until("the first event stream continues", 60, arrives)


def check_containers(program: Path, folder: Path, platform: str) -> None:
    project = Project(program, folder, platform)
    for tool in ("docker", "kubectl"):
        project.add_tool(tool, "#!/bin/sh\n")
    project.apply()
    containers = compose(project) if platform == "compose" else kubernetes(project)
    # Docker would publish the ports.
    app = project.run("app", "env", *(["--http", "a:7402"] if platform == "compose" else []))
    proxy, data, log = project.files / "applied/proxy", folder / "caddy", folder / "caddy.log"
    caddyfile = folder / "Caddyfile"
    text = (proxy / "Caddyfile").read_text().replace("/etc/caddy", str(proxy))
    if "tls.ca_pool.source.file" not in shell("caddy list-modules"):
        # This machine's Caddy is older than the image.
        text = text.replace("tls_trust_pool file", "tls_trusted_ca_certs")
    # At this level, Caddy logs every request.
    caddyfile.write_text(text.replace("log default {", "log default {\nlevel debug"))
    home = dict.fromkeys(("HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(folder))
    with ExitStack() as stack:
        deployment = Deployment(containers, IPV4, folder, folder, None)
        pids = stack.enter_context(started(program, deployment, folder))
        shell(f"echo {GATEWAY} {DOMAIN} localhost >>hosts", folder)
        caddy = ["caddy", "run", "--config", str(caddyfile)]
        stderr = stack.enter_context(log.open("w"))
        stack.enter_context(process(caddy, env=ENVIRONMENT | home, stderr=stderr))
        events = wait_for_caddy(data, app)
        inside = f"nsenter --target {pids[0]} --net '{program}'"
        checks = f"""{inside} wait --members 3 --converged --timeout 60s
            {inside} health --ready; {inside} reload --pid {pids[0]}"""
        subprocess.run(["sh", "-ec", checks], env=ENVIRONMENT | containers[0].settings, check=True)
        Http(app=app).publish("room:1", "hello")
        lines = list(itertools.takewhile(lambda line: line != b"data: hello\n", events))
        if events.isclosed():
            raise Failed(f"the page receives no message, but {lines}")
        if platform == "kubernetes":
            check_frozen_nodes(data, app, pids, events)
        else:
            shell(f"kill -9 {' '.join(map(str, pids))}")
            token = token_of(app)
            with suppress(ConnectionError):
                raise Failed(f"an event stream ends with {open_events(data, token).status}")
            wait_until("Caddy logs the request", 10, lambda: "/v1/events" in log.read_text())
            if token.rsplit(".", 1)[0][:60] in log.read_text():
                raise Failed("Caddy logs tokens")


def last_start(host: Path) -> str:
    """The line, with its time, that the host's node has logged at its last start."""
    lines = (host / "log/waxwing.log").read_text().splitlines()
    return [line for line in lines if " starting name=" in line][-1]


@contextmanager
def hosts(project: Project, names: str = "abc") -> Iterator[None]:
    """Starts a host for each letter."""
    folder = project.folder
    addresses = {name: f"{IPV4[0]}{number}" for number, name in enumerate(names, 2)}
    known = {**addresses, DOMAIN: HOSTS["a"], "localhost": "127.0.0.1"}
    (folder / "hosts").write_text("".join(f"{ip} {name}\n" for name, ip in known.items()))
    project.add_tool("ssh", SSH)
    with ExitStack() as stack:
        shell("mount --bind hosts /etc/hosts", folder)
        stack.callback(shell, "umount /etc/hosts")
        shell(f"ip link add name hosts up type bridge; ip address add {GATEWAY}/24 dev hosts")
        stack.callback(shell, "ip link delete hosts")
        for name, address in addresses.items():
            shell(f"umask 022; mkdir -p {name}/{{memory,lib,log,bin}}", folder)
            more = {"HOST": str(folder / name), "PROGRAM": str(project.program)}
            more["SYSTEMCTL"] = str(SCRIPTS / "checks/deploy_systemctl.sh")
            # All processes of a host end with its first one.
            boot = ["unshare", "--net", "--mount-proc", "--pid", "--kill-child", "bash", "-euc"]
            pid = stack.enter_context(process([*boot, BOOT], env=ENVIRONMENT | more)).pid
            wait_until(f"the host {name} runs", 30, (folder / name / "booted").exists)
            (project.tools / f"{name}.pid").write_text(str(pid))
            shell(f"""ip link add name to-{pid} master hosts up type veth peer eth0 netns {pid}
                nsenter --target {pid} --net ip address add {address}/24 dev eth0
                nsenter --target {pid} --net ip link set eth0 up""")
        try:
            yield
        except BaseException:
            print(shell("tail -n 40 ?/log/*.log || true", folder), file=sys.stderr)
            raise


class Backend:
    """examples/first-app, and a publisher of numbered messages. Both have only WAXWING_APP."""

    def __init__(self) -> None:
        self.server, self.stop = ExitStack(), threading.Event()
        self.app = ""
        self.confirmed: list[int] = []
        self.failures: list[str] = []

    def deploy(self, app: str) -> None:
        self.server.close()
        self.app, self.client = app, Http(app=app)
        django = [sys.executable, "-m", "django", "runserver", "--settings", "app", "--noreload"]
        folder = SCRIPTS.parent / "examples/first-app"
        self.server.enter_context(
            process(django, cwd=folder, env=ENVIRONMENT | {"WAXWING_APP": app})
        )

        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", 8000)) == 0

        wait_until("the backend listens", 60, listens)

    def publish(self) -> None:
        for number in itertools.count():
            # The rule of `waxwing init` keeps 100 messages, so the page can be away for 20 s.
            if self.stop.wait(0.2):
                return
            try:
                self.client.publish("room:1", {"user": number}, event="login", confirm="cluster")
                self.confirmed.append(number)
            except WaxwingError as error:
                self.failures.append(f"{number}: {error}")

    def expect_all(self, shown: Path) -> None:
        """Checks that the page has all confirmed messages, also some later ones."""
        count = len(self.confirmed) + 3
        wait_until(lambda: f"publishes: {self.failures}", 30, lambda: self.confirmed[count:])
        expected = {f"{number} has logged in" for number in list(self.confirmed)}

        def missing() -> list[str]:
            return sorted(expected - set(shown.read_text().splitlines()))

        wait_until(lambda: f"the page shows {missing()}", 40, lambda: not missing())


@contextmanager
def page(data: Path, shown: Path, url: str = APP_URL) -> Iterator[None]:
    pin = shell(
        """openssl x509 -in pki/authorities/local/intermediate.crt -pubkey -noout |
        openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | base64""",
        data,
    )
    script = SCRIPTS / "checks/web-clients/first-app.mjs"
    command = ["node", str(script), url, pin.strip()]
    with shown.open("w") as file, subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file):
        wait_until("the page lists its user", 90, shown.read_text)
        yield


def check_systemd(program: Path, folder: Path) -> None:
    project = Project(program, folder, "systemd", "--hosts", ",".join(HOSTS))
    data, shown, backend = folder / "a/lib/caddy/.local/share/caddy", folder / "shown", Backend()

    def apply(what: str, *arguments: str) -> None:
        print(f"deploy_generated: {what}", flush=True)
        project.apply(*arguments)
        backend.expect_all(shown)

    def expect_refused(old: str) -> None:
        # With the current authority, the request reaches a node.
        app = f"{backend.app.split(',secret=')[0]},secret={old.split(',secret=')[1]}"
        try:
            Http(app=app).publish("room:1", "late")
        except WaxwingError as error:
            status = open_events(data, token_of(app)).status
            if (error.code, status) != ("unauthenticated", 401):
                raise Failed(f"the old key gets {error}, and an old token {status}") from None
        else:
            raise Failed("the old key is valid")

    with hosts(project), ExitStack() as stack:
        project.apply()
        stack.callback(backend.server.close)
        backend.deploy(project.run("app", "env"))
        wait_for_caddy(data, backend.app).close()
        stack.enter_context(page(data, shown))
        publisher = stack.enter_context(ThreadPoolExecutor(1)).submit(backend.publish)
        stack.callback(backend.stop.set)

        def incarnations() -> set[str]:
            return {(folder / name / "lib/waxwing/incarnation").read_text() for name in HOSTS}

        before = incarnations()
        apply("rolling restart", "restart")
        restarted = incarnations()
        if before & restarted:
            raise Failed("a node has not restarted")

        app_file, old = folder / "waxwing.app.toml", backend.app
        rules = app_file.read_text()
        app_file.write_text(rules.replace("[[app]]", "[[app]]\nsecrets = [1, 2]"))
        apply("add a secret of the app")
        backend.deploy(project.run("app", "env"))
        app_file.write_text(rules.replace("[[app]]", "[[app]]\nsecrets = [2]"))
        apply("remove the old secret of the app")
        expect_refused(old)

        secret_file, old = project.files / "cluster.secret", backend.app
        old_file = shutil.copy(secret_file, folder / "old.secret")
        first, second = secret_file.read_text(), f"{secrets.token_urlsafe(32)}\n"
        secret_file.write_text(first + second)
        apply("add a cluster secret")
        backend.deploy(project.run("app", "env"))
        secret_file.write_text(second + first)
        apply("swap the cluster secrets")
        secret_file.write_text(second)
        apply("remove the old cluster secret")
        expect_refused(old)
        members = ["members", "--node", "b:7400", "--cluster-secret-file"]
        project.run(*members, secret_file)
        try:
            project.run(*members, old_file)
        except Failed as refusal:
            print(refusal)
        else:
            raise Failed("the old cluster secret is valid")

        if incarnations() != restarted:
            raise Failed("a new secret has restarted a node")
        backend.stop.set()
        publisher.result()
        print(f"deploy_generated: {len(backend.confirmed)} confirmed; failed: {backend.failures}")


def check_growth(program: Path, folder: Path) -> None:
    project = Project(program, folder)
    data, shown, backend = folder / "a/lib/caddy/.local/share/caddy", folder / "shown", Backend()
    html = (SCRIPTS.parent / "examples/first-app/page.html").read_text()
    (folder / "index.html").write_text(html.replace("/waxwing.js", "/_waxwing/v1/waxwing.js"))
    (folder / ".gitignore").write_text("/?/\nshown\n")
    (folder / "serve").write_text(SERVE)
    (folder / "serve").chmod(0o755)
    init = ["init", "--for", "host", "--domain", DOMAIN]
    admin = ["--cluster-secret-file", project.files / "cluster.secret", "-o", "json"]

    with hosts(project, "abcde"), ExitStack() as stack:
        database = stack.enter_context(temporary_postgres(listen_addresses=f"127.0.0.1,{GATEWAY}"))
        (database.data / "pg_hba.conf").write_text("host all all samenet trust\n")
        database.sql("SELECT pg_reload_conf()")
        url = database.url.replace("127.0.0.1", GATEWAY)
        # The first two commands run on the host itself, without --hosts and ssh.
        on_host = f"""tools/ssh -l root a "cd {folder}; unshare --uts sh -ec 'hostname a; $RUN'" """
        shell(on_host, folder, RUN=f"waxwing {' '.join(init)} --database {url}")
        backend.client = Http(app=project.run("app", "env"))
        token = backend.client.token("guest-1", subscribe="room:1", presence="room:1")
        (folder / "waxwing-token").write_text(token)
        shell(on_host, folder, RUN="waxwing-deploy/apply.sh")
        stack.enter_context(page(data, shown, f"https://{DOMAIN}"))
        publisher = stack.enter_context(ThreadPoolExecutor(1)).submit(backend.publish)
        stack.callback(backend.stop.set)
        first_start = last_start(folder / "a")

        def check(count: int) -> None:
            database.sql(f"""SELECT waxwing.publish('room:1', 'login', '{{"user": {-count}}}')""")
            backend.confirmed.append(-count)
            backend.expect_all(shown)

            def control() -> str:
                return project.run("control", "status", "--node", "a:7400", *admin)

            # The leader has a vote too.
            wait_until(control, 60, lambda: control().count('"voter"') == count - 1)

        check(1)
        for names in ("abc", "abcde"):
            print(f"deploy_generated: grow to {len(names)} hosts", flush=True)
            project.run(*init, "--hosts", ",".join(names), "--update")
            project.apply()
            backend.client = Http(app=project.run("app", "env", "--http", f"{names[-1]}:7402"))
            check(len(names))

        backend.stop.set()
        publisher.result()
        if backend.failures:
            raise Failed(f"publishes have failed: {backend.failures}")
        if last_start(folder / "a") != first_start:
            raise Failed("new hosts have restarted the first node")
        print(f"deploy_generated: the page has all {len(backend.confirmed)} confirmed messages")


def main(program: Path, *platforms: str) -> None:
    shell("ip link set lo up; mkdir -p /run/netns; mount -t tmpfs waxwing /run/netns")
    with tempfile.TemporaryDirectory() as name:
        for platform in platforms or ("compose", "kubernetes", "systemd", "host"):
            print(f"deploy_generated: {platform}", flush=True)
            if platform == "systemd":
                check_systemd(program, Path(name, platform))
            elif platform == "host":
                check_growth(program, Path(name, platform))
            else:
                check_containers(program, Path(name, platform), platform)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    if sys.argv[-1] != "inside":
        # The script changes networks and mounts, so it continues in namespaces of its own.
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv, "inside"])
    try:
        main(Path(sys.argv[1]).resolve(), *sys.argv[2:-1])
    except Failed as failure:
        sys.exit(f"deploy_generated: {failure}")

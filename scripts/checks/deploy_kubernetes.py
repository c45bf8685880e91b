"""Runs the files of `waxwing init --for kubernetes`, and the Helm chart, on a real cluster.

    deploy_kubernetes.py OLD OLD_SOURCES NEW     from the release OLD to the program NEW, and back
    deploy_kubernetes.py --scale ROUNDS NEW      `kubectl scale` from 3 to 5, to 3 and to 1

Both need root. kubernetes-cluster.sh runs the cluster, and keeps its programs in $K8S_DIR.
With the generated files, a publisher, a gRPC subscriber with a presence, and a page in Chromium run
all the time. The exit code is 77 if this machine can't start the cluster.
"""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from deploy_generated import APP_URL, DOMAIN, Backend, Project, page, wait_for_caddy
from deploy_nodes import SCRIPTS, shell
from nodes import NOTHING_CHECKED, Failed, wait_until
from waxwing_client import Message, WaxwingError, connect

CLUSTER = SCRIPTS / "checks/kubernetes-cluster.sh"
BEGAN = time.monotonic()
#: How long a page may need after Caddy's restart.
RETURN_SECONDS = 15
#: How long a page may need for all messages.
PAGE_SECONDS = 40
#: The same with the script of 0.5.0, which waits for a silent connection until Chromium gives up.
OLD_PAGE_SECONDS = 150
#: When five nodes shrink to three, the two stopped nodes keep their Raft votes for 10 seconds.
CONVERGE_SECONDS = 15


def step(what: str) -> None:
    print(f"deploy_kubernetes: {what} ({time.monotonic() - BEGAN:.0f} s)", flush=True)


def expect(found: object, expected: object, what: str) -> None:
    if found != expected:
        raise Failed(f"{what}: expected {expected!r}, but found {found!r}")


class Nodes:
    """The StatefulSet `waxwing` of a namespace."""

    def __init__(self, namespace: str) -> None:
        self.namespace = namespace

    def kubectl(self, words: str) -> str:
        return shell(f"kubectl --namespace {self.namespace} {words}").strip()

    def pods(self) -> set[str]:
        """The ids of all pods, including Caddy's. A restarted pod has a new one."""
        return set(self.kubectl("get pods --output 'jsonpath={.items[*].metadata.uid}'").split())

    def status(self, words: str) -> str:
        with suppress(subprocess.CalledProcessError):
            return self.kubectl(f"exec waxwing-0 -- /waxwing {words} 2>&1")
        return ""

    def settle(self, count: int) -> None:
        """Waits for so many ready pods and members, with a quorum."""
        self.kubectl("rollout status statefulset/waxwing --timeout 5m")
        pods = "get pods --selector app=waxwing --output name"
        wait_until(f"{count} pods", 120, lambda: len(self.kubectl(pods).split()) == count, 1)
        wait = f"wait --members {count} --converged --timeout {CONVERGE_SECONDS}s"
        self.kubectl(f"exec waxwing-0 -- /waxwing -q {wait}")
        wait_until("a quorum", 10, lambda: ", quorum" in self.status("control status"), 1)

    def expect_size(self, count: int) -> None:
        self.settle(count)
        found = self.kubectl("get configmap waxwing-size --output 'jsonpath={.data.expect}'")
        expect(found, str(count), "the expected number of nodes")


class Users:
    """A publisher, a gRPC subscriber with a presence, and a page."""

    def __init__(self, project: Project, stack: ExitStack) -> None:
        self.backend, self.shown = Backend(), project.folder / "shown"
        self.received: set[int] = set()
        address = Nodes("default").kubectl(
            "get service waxwing-caddy --output 'jsonpath={.spec.clusterIP}'"
        )
        with Path("/etc/hosts").open("a") as hosts:
            hosts.write(f"{address} {DOMAIN}\n")
        (self.data,) = Path("/var/lib/volumes").glob("*/caddy")
        stack.callback(self.backend.server.close)
        self.backend.deploy(project.run("app", "env"))
        wait_for_caddy(self.data, self.backend.app).close()
        self.browser = stack.enter_context(ExitStack())
        self.open_page()
        threading.Thread(target=asyncio.run, args=[self.subscribe()], daemon=True).start()
        wait_until("the subscriber is present", 30, self.is_present)
        stack.callback(self.backend.stop.set)
        threading.Thread(target=self.backend.publish, daemon=True).start()

    def open_page(self) -> None:
        """Replaces the page by one with the script of the running nodes."""
        self.browser.close()
        # The page trusts only the authority that the first Caddy has stored.
        self.browser.enter_context(page(self.data, self.shown))
        self.before_page = set(self.backend.confirmed)
        self.page_seconds = PAGE_SECONDS

    def on_page(self) -> set[int]:
        shown = re.findall(r"^(\d+) has logged in", self.shown.read_text(), re.M)
        return self.before_page | set(map(int, shown))

    async def subscribe(self) -> None:
        async with connect(app=self.backend.app) as client, client.join("room:1", "ann") as room:
            async for event in room:
                if isinstance(event, Message) and str(user := event.json()["user"]).isdigit():
                    self.received.add(user)

    def is_present(self) -> bool:
        with suppress(WaxwingError):
            return any(person.key == "ann" for person in self.backend.client.who("room:1"))
        return False

    def stored(self) -> set[int]:
        users: set[int] = set()
        since = "1h"
        with suppress(WaxwingError):
            while True:
                part = self.backend.client.history("room:1", since=since)
                users |= {message.json()["user"] for message in part.messages}
                if not part.more:
                    break
                since = part.position
        return users

    def expect_all(self) -> None:
        """Checks that the page, the subscriber and the history have all confirmed messages."""
        count, failures = len(self.backend.confirmed), self.backend.failures
        wait_until(
            lambda: f"publishes: {failures}", 30, lambda: self.backend.confirmed[count + 3 :]
        )
        confirmed = set(self.backend.confirmed)

        def expect_in(who: str, has: Callable[[], set[int]], seconds: int = 20) -> None:
            def lacks() -> list[int]:
                return sorted(confirmed - has())

            wait_until(lambda: f"{who} lacks {lacks()}", seconds, lambda: not lacks(), 1)

        expect_in("the page", self.on_page, self.page_seconds)
        expect_in("the subscriber", self.received.copy)
        expect_in("the history", self.stored)
        wait_until("the subscriber is present", 30, self.is_present)


def generate(project: Project, image: str, count: int) -> None:
    flags = ["--for=kubernetes", f"--domain={DOMAIN}", f"--set=APP_URL={APP_URL}"]
    flags += ["--update"] if project.files.exists() else []
    project.run("init", *flags, f"--image=localhost/waxwing:{image}", f"--nodes={count}")


@contextmanager
def installed(program: Path, image: str, folder: Path) -> Iterator[tuple[Project, Users]]:
    step("install")
    project = Project(program, folder)
    rules = folder / "waxwing.app.toml"
    rules.write_text(rules.read_text().replace('"100 5m"', '"100000 1h 64MB"'))
    generate(project, image, 3)
    (caddy,) = re.findall(r"image: (caddy:\S+)", (project.files / "caddy.yaml").read_text())
    subprocess.run([CLUSTER, "load", "caddy", caddy], check=True)
    project.apply()
    Nodes("default").settle(3)
    with ExitStack() as stack:
        users = Users(project, stack)
        yield project, users
        confirmed, failed = len(users.backend.confirmed), len(users.backend.failures)
        step(f"none of {confirmed} confirmed messages is lost; {failed} publishes have failed")


def scale(nodes: Nodes, users: Users, rounds: int) -> None:
    for count in [5, 3, 1, 3] * rounds:
        step(f"kubectl scale to {count}")
        nodes.kubectl(f"scale statefulset/waxwing --replicas {count}")
        nodes.settle(count)
        users.expect_all()


def restart_caddy(nodes: Nodes, users: Users) -> None:
    nodes.kubectl("delete pod waxwing-caddy-0")
    away = time.monotonic()
    nodes.kubectl("rollout status statefulset/waxwing-caddy --timeout 2m")
    back, before = time.monotonic(), users.on_page()
    wait_until("the page is back", RETURN_SECONDS, lambda: users.on_page() != before)
    later = time.monotonic() - back
    step(f"Caddy was away for {back - away:.1f} s, and the page for {later:.1f} s more")


def check_generated(old: Path, new: Path, folder: Path) -> None:
    nodes = Nodes("default")
    with installed(old, "old", folder) as (project, users):
        project.program = new

        def apply(what: str, count: int, *arguments: str) -> None:
            step(what)
            generate(project, "new", count)
            project.apply(*arguments)
            nodes.expect_size(count)
            users.expect_all()

        def image() -> str:
            return nodes.kubectl(
                "get pod waxwing-0 --output 'jsonpath={.spec.containers[0].image}'"
            )

        users.page_seconds = OLD_PAGE_SECONDS
        apply("upgrade", 3)
        users.open_page()
        apply("roll back", 3, "rollback")
        expect(image(), "localhost/waxwing:old", "the image after the rollback")
        nodes.kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted")
        apply("upgrade in a restricted namespace", 3)
        expect(image(), "localhost/waxwing:new", "the image after the upgrade")
        before = nodes.pods()
        apply("grow", 5)
        apply("shrink", 3)
        expect(nodes.pods(), before, "the pods after growing and shrinking")
        step("delete a pod")
        nodes.kubectl("delete pod waxwing-1")
        nodes.settle(3)
        restart_caddy(nodes, users)
        users.expect_all()


def check_chart(old_sources: Path, program: Path, folder: Path) -> None:
    """Each step must keep the quorum, and a namespace in the state of Raft."""
    nodes = Nodes("chart")
    folder.mkdir()
    commands = re.findall(r"^#   (.*)", (SCRIPTS / "deploy/kubernetes.yaml").read_text(), re.M)
    secret = "\n".join(commands).split("kubectl apply")[0]
    shell(
        f"""waxwing() {{ '{program}' -q "$@"; }}; kubectl() {{ command kubectl -n chart "$@"; }}
        kubectl create namespace chart
        {secret.replace("=default", "=chart").replace("in 0 1 2", "in 0 1 2 3 4")}""",
        folder,
    )
    operator = f"'{program}' --node waxwing.chart:7400 --tls-ca ca.pem --key-file ops.key"

    def helm(what: str, count: int, words: str) -> None:
        step(f"chart: {what}")
        shell(f"helm --namespace chart {words} 2>&1")
        nodes.settle(count)
        if what == "install":
            shell(f"{operator} namespace create shop", folder)
        listed = shell(f"{operator} namespace list", folder)
        expect("shop" in listed, True, f"the namespace exists after the {what}")

    def values(sources: Path, image: str, count: int) -> str:
        image = f"image.repository=localhost/waxwing,image.tag={image}"
        return f"waxwing '{sources}/scripts/packages/helm' --set {image},replicas={count}"

    helm("install", 3, f"install {values(old_sources, 'old', 3)}")
    helm("upgrade", 3, f"upgrade {values(SCRIPTS.parent, 'new', 3)}")
    before = nodes.pods()
    helm("growth", 5, f"upgrade {values(SCRIPTS.parent, 'new', 5)}")
    nodes.expect_size(5)
    helm("shrink", 3, f"upgrade {values(SCRIPTS.parent, 'new', 3)}")
    expect(nodes.pods(), before, "the pods of the chart after growing and shrinking")
    nodes.kubectl("delete pod waxwing-1")
    nodes.settle(3)
    helm("rollback", 3, "rollback waxwing 1")


def inside(folder: Path, first: str, second: str, program: str) -> None:
    new = Path(program)
    subprocess.run([CLUSTER, "load", "waxwing", "localhost/waxwing:new", new], check=True)
    if first == "--scale":
        with installed(new, "new", folder / "shop") as (_, users):
            return scale(Nodes("default"), users, int(second))
    subprocess.run([CLUSTER, "load", "waxwing", "localhost/waxwing:old", first], check=True)
    with ThreadPoolExecutor() as pool:
        chart = pool.submit(check_chart, Path(second), new, folder / "chart")
        check_generated(Path(first), new, folder / "shop")
        chart.result()


def main(arguments: list[str]) -> int:
    words = [str(Path(it).resolve()) if Path(it).exists() else it for it in arguments]
    has_browser = shutil.which(os.environ.get("CHROMIUM", "chromium"))
    if os.geteuid() != 0 or not has_browser or subprocess.run([CLUSTER, "install"]).returncode:
        print("deploy_kubernetes: not run (it needs root, Chromium, apt and micromamba)")
        return NOTHING_CHECKED
    with ExitStack() as stack:
        stack.callback(shell, f"'{CLUSTER}' down")
        if subprocess.run([CLUSTER, "up"]).returncode:
            print("deploy_kubernetes: not run (this machine can't start the cluster)")
            return NOTHING_CHECKED
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        command = [str(CLUSTER), "exec", sys.executable, __file__, "inside", folder, *words]
        return subprocess.run(command).returncode


if __name__ == "__main__":
    if sys.argv[1:2] == ["inside"]:
        inside(Path(sys.argv[2]), *sys.argv[3:])
    elif len(sys.argv) == 4:
        sys.exit(main(sys.argv[1:]))
    else:
        sys.exit(__doc__)

"""Checks that apply.sh restores what ran before a bad change, and updates a release's deployment.

    deploy_rollback.py WAXWING RELEASED_WAXWING      as root

The hosts are those of deploy_generated.py. For Compose and Kubernetes, stand-ins record the calls
of `docker` and `kubectl`. The exit code is 77 if this machine can't run the hosts.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from deploy_generated import DOMAIN, Project, hosts, last_start
from deploy_nodes import shell
from deploy_starters import missing_requirement
from nodes import ENVIRONMENT, NOTHING_CHECKED, Failed, run

RESTORED, UNTOUCHED = "has restored what ran before", "before it stopped anything"
SERVE = """#!/bin/sh -eu
# ./serve worker
[ "$*" != install ] || exit 0
if grep -qx "bad ${1-server}" healthz; then echo "the ${1-server} crashes"; exit 1; fi
[ "$*" != worker ] || exec sleep infinity
exec caddy file-server --listen "$HOST:$PORT"
"""
#: `image` is the image that runs. The node b fails with the image `bad`.
DOCKER = """#!/bin/sh
cd ..; echo "$*" >>calls
case $* in
*' ps '*) [ ! -e image ] || echo container ;;
inspect*) echo '"Image": "sha256:'$(cat image)'",' ;;
*check-config*) ! grep -q wrong next ;;
*images.yml*--wait*) grep -om 1 'sha256:[a-z]*' "waxwing-deploy/$7" | cut -d : -f 2 >image ;;
*'--wait b') cp next image; ! grep -q bad image ;;
*logs*) echo the node crashes ;;
esac
"""
#: A revision has the name of its image.
KUBECTL = """#!/bin/sh
cd ..; echo "$*" >>calls
case $* in
'get statefulset '*) [ ! -e image ] || echo waxwing "$(cat image)" ;;
*readyReplicas*) [ ! -e image ] || echo 3 ;;
*REASON*) ! grep -q bad image || echo waxwing-2 false 2 CrashLoopBackOff ;;
'get controllerrevision'*) echo "$3" ;;
'get pods'*) echo waxwing-1 true; echo waxwing-2 false ;;
*--dry-run*) ! grep -q wrong next ;;
apply*) cp next image ;;
'rollout undo'*) echo "$5" >image ;;
'rollout status'*) ! grep -q bad image ;;
logs*) echo the node crashes ;;
esac
"""


def expect(found: object, expected: object) -> None:
    if found != expected:
        raise Failed(f"expected {expected!r}, but found {found!r}")


def fails(project: Project, *texts: str, argument: str = "") -> None:
    """Checks that apply.sh fails and prints these texts."""
    print(f"deploy_rollback: expect {texts}", flush=True)
    more = {"PATH": f"{project.tools}:{os.environ['PATH']}", "WAXWING_BIN": str(project.program)}
    command = [str(project.files / "apply.sh"), argument]
    done = subprocess.run(
        command, env=ENVIRONMENT | more, capture_output=True, text=True, timeout=400
    )
    if done.returncode == 0 or not all(text in done.stderr for text in texts):
        raise Failed(f"apply.sh exits with {done.returncode}:\n{done.stderr}")


@contextmanager
def edited(path: Path, old: str, new: str) -> Iterator[None]:
    text = path.read_text()
    path.write_text(text.replace(old, new))
    yield
    path.write_text(text)


def check_containers(program: Path, folder: Path) -> None:
    project = Project(program, folder, folder.name)
    project.add_tool("docker", DOCKER)
    project.add_tool("kubectl", KUBECTL)
    rules = folder / "waxwing.app.toml"
    for image in ("one", "two", "two"):
        (folder / "next").write_text(image)
        project.apply()
    for image, *texts in (("wrong", UNTOUCHED), ("bad", RESTORED, "the node crashes")):
        (folder / "next").write_text(image)
        with edited(rules, "room:", "hall:"):
            fails(project, *texts)
        expect((folder / "image").read_text().strip(), "two")
        expect((project.files / "applied/nodes" / rules.name).read_text(), rules.read_text())
    calls = [line.split() for line in (folder / "calls").read_text().splitlines()]
    if folder.name == "compose":
        expect([it[-1] for it in calls if {"--file", "up"} <= set(it)], ["b", "a", "caddy"])
    else:
        expect({it[2] for it in calls if it[0] == "delete"}, {"waxwing-2"})
    project.apply("rollback")
    expect((folder / "image").read_text().strip(), "one")
    fails(project, "no earlier deployment", argument="rollback")
    (folder / "next").write_text("three")
    with edited(rules, "[[app]]", "[[app]]\nsecrets = [2]"):
        project.apply()
    fails(project, "has changed secrets", argument="rollback")


def check_failed_first_run(program: Path, folder: Path) -> None:
    project = Project(program, folder, "host", "--hosts", "a")
    project.add_tool("ssh", "#!/bin/sh\nexit 255\n")
    fails(project, UNTOUCHED)
    expect((project.files / "applied/backend.env").read_text().count("WAXWING_APP="), 1)


def check_hosts(program: Path, released: Path, folder: Path) -> None:
    project = Project(released, folder, "host", "--hosts", "a,b,c")
    files, health = project.files, folder / "healthz"
    (folder / ".gitignore").write_text("/?/\n/tools/\n")
    (folder / "serve").write_text(SERVE)
    (folder / "serve").chmod(0o755)
    shell("echo DATABASE_URL=unused >>backend.env", files)

    def on(host: str, command: str) -> str:
        return run(project.tools / "ssh", "-l", "root", host, f"set -e; {command}").strip()

    def install(path: Path, names: str = "abc") -> None:
        for host in names:
            on(host, f"mount --bind '{path}' /usr/local/bin/waxwing")

    def runs(release: str, node: Path) -> None:
        expect(on("a", "curl -sS 127.0.0.1:8000/healthz"), release)
        expect(on("a", "cat /proc/$(cat /run/waxwing-worker.pid)/cwd/healthz"), release)
        for host in "abc":
            on(host, f"cmp '{node}' /proc/$(cat /run/waxwing.pid)/exe")
        wait = "wait --node a:7400 --members 3 --converged --timeout 60s --cluster-secret-file"
        project.run(*wait.split(), files / "cluster.secret")
        expect((files / "applied/backend.env").read_text().count("WAXWING_APP="), 1)

    with hosts(project):
        health.write_text("one")
        project.apply()
        # The released scripts upgrade the nodes, and take them back.
        for project.program in (program, released):
            install(project.program)
            project.apply()
            runs("one", project.program)

        project.program = program
        project.run("init", "--for", "host", "--hosts", "a,b,c", "--domain", DOMAIN, "--update")
        install(program)
        starts = [last_start(folder / host) for host in "abc"]
        with edited(files / "c.toml", "[tls]", '[limits]\npayload = "5MiB"\n[tls]'):
            fails(project, UNTOUCHED, "limits.frame")
        with edited(files / "Caddyfile", "lb_policy", "lb_polisy"):
            fails(project, UNTOUCHED, "lb_polisy")
        expect([last_start(folder / host) for host in "abc"], starts)

        crash = '[ "$1" != start ] || { echo the node crashes; exit 1; }'
        project.add_tool("crash", f"#!/bin/sh\n{crash}\nexec '{program}' \"$@\"\n")
        install(project.tools / "crash", "b")
        fails(project, RESTORED, "the node crashes")
        runs("one", released)
        expect(last_start(folder / "c"), starts[2])

        install(program, "b")
        health.write_text("two")
        project.apply()
        # Neither a run without changes nor a failed one is a step for the rollback.
        project.apply()
        for part in ("server", "worker"):
            with edited(health, "two", f"bad {part}"), edited(files / "backend.env", "unused", "x"):
                fails(project, RESTORED, f"the {part} crashes", "migrations stay")
            runs("two", program)
            on("a", "grep -q =unused /proc/$(cat /run/waxwing-backend.pid)/environ")
        project.apply("rollback")
        runs("one", released)

        install(released)
        with edited(folder / "waxwing.app.toml", "[[app]]", "[[app]]\nsecrets = [2]"):
            project.apply()
        fails(project, "has changed secrets", argument="rollback")


def main(program: Path, released: Path) -> None:
    os.umask(0o022)
    shell("ip link set lo up")
    with tempfile.TemporaryDirectory() as name:
        for target in ("compose", "kubernetes"):
            check_containers(program, Path(name, target))
        check_failed_first_run(program, Path(name, "first"))
        check_hosts(program, released, Path(name, "host"))
    print("deploy_rollback: passed")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    if sys.argv[-1] != "inside":
        if reason := missing_requirement():
            print(f"deploy_rollback: not run ({reason})")
            sys.exit(NOTHING_CHECKED)
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv, "inside"])
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())

"""Takes each starter from `waxwing new` to production, with the commands of its README.

    deploy_starters.py WAXWING [django | express] [host | platform]      as root

Each deployment starts from a clone. Two users then share a board over TLS, with a job and a message
from SQL. The host is that of deploy_generated.py, and the platform that of deploy_platform.py.
Neither reaches a registry, so the script downloads the packages first. A temporary authority stands
in for the public ones. The exit code is 77 if this machine can't run the deployments.
"""

from __future__ import annotations

import os
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from http.client import HTTPSConnection
from pathlib import Path

from deploy_generated import DOMAIN, GATEWAY, Project, hosts
from deploy_nodes import SCRIPTS, shell
from deploy_platform import AUTHORITIES, add_networks, address, build, copy, instance, proxy, site
from nodes import NOTHING_CHECKED, Failed, run, wait_until
from postgres import Postgres, temporary_postgres

COMMANDS_MAX = 4
UNSHARE = ("unshare", "--net", "--mount-proc", "--pid", "--kill-child")
HEADINGS = {"host": "On one host", "platform": "On a platform"}
CARDS = {"django": "teams_card", "express": "cards"}
DOWNLOAD = {
    "django": """.venv/bin/python -m pip download -q -r requirements.txt -d ../packages
        rm ../packages/waxwing*""",
    "express": "npm install --silent --ignore-scripts --no-audit --cache ../packages",
}
PACKAGES = "/var/lib/packages"
OFFLINE = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": PACKAGES}
OFFLINE |= {"npm_config_offline": "true", "npm_config_cache": PACKAGES}
COMMIT = "git add -A; git -c user.name=ann -c user.email=ann@example.com commit -qm change"
#: The folder of the authority in Caddy's data.
PKI = "caddy/pki/authorities/local"


class Trial:
    """A clone of the project in `parent`, its database, and the tools of its user."""

    def __init__(self, program: Path, parent: Path, target: str, database: Postgres):
        self.kind, self.target, self.database = parent.name, target, database
        self.folder, self.packages = parent / target, parent / "packages"
        self.machine = Project(program, self.folder)
        self.clone, self.root = self.folder / "shop", self.folder / PKI / "root.crt"
        (self.machine.tools / "waxwing").symlink_to(program)
        script = f"""git clone -q ../shop; mkdir -p {PKI}; cd {PKI}
            openssl ecparam -genkey -noout -name prime256v1 -out root.key
            openssl req -x509 -key root.key -subj /CN=ca -addext keyUsage=keyCertSign >root.crt"""
        shell(script, self.folder)

    def follow_readme(self) -> None:
        section = (self.clone / "README.md").read_text().split(f"### {HEADINGS[self.target]}")[1]
        commands = re.split("```(?:sh)?\n", section)[1].replace("\\\n", "")
        # `waxwing new` comes before these, and a platform needs a push after them.
        if 1 + len(commands.splitlines()) + (self.target == "platform") > COMMANDS_MAX:
            raise Failed(f"the README needs more than {COMMANDS_MAX} commands")
        commands = commands.replace("example.com", DOMAIN).replace("--hosts server", "--hosts a")
        self.type(commands)

    def type(self, commands: str) -> None:
        url = self.database.url.replace("127.0.0.1", GATEWAY).replace("postgres@", "shop:word@")
        path = f"{self.machine.tools}:{os.environ['PATH']}"
        shell(commands, self.clone, PATH=path, PRODUCTION_DATABASE=url)

    def repeat_job(self) -> None:
        """Checks that a worker runs after a deployment."""
        job = self.database.sql("""
            SELECT waxwing.enqueue(queue, kind, payload, namespace => namespace)
            FROM waxwing.jobs WHERE kind = 'welcome' LIMIT 1""")
        status = f"SELECT status FROM waxwing.jobs WHERE id = {job}"
        wait_until("the new worker runs a job", 30, lambda: self.database.sql(status) == "done")

    def is_healthy(self, domain: str, instance: str | None = None) -> bool:
        context = ssl.create_default_context(cafile=self.root)
        with suppress(OSError), closing(HTTPSConnection(domain, timeout=5, context=context)) as it:
            it.request("GET", "/healthz")
            answer = it.getresponse()
            return answer.status == 200 and answer.headers["Instance"] == instance
        return False

    @contextmanager
    def users(self, data: Path) -> Iterator[Callable[[str], None]]:
        """Checks the board. Yields a function that runs a further step of deployed.mjs."""
        pin = shell(f"""openssl x509 -in '{data / PKI}/intermediate.crt' -pubkey -noout |
            openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | base64""")
        script = SCRIPTS / "checks/web-clients/deployed.mjs"
        command = ["node", str(script), f"https://{DOMAIN}", pin.strip()]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as browser:

            def step(line: str) -> None:
                print(line, file=browser.stdin, flush=True)
                if not (browser.stdout and browser.stdout.readline()):
                    raise Failed(f"the users fail at the step: {line}")

            step("meet")
            done = "SELECT kind FROM waxwing.jobs WHERE status = 'done'"
            wait_until("the job is done", 30, lambda: self.database.sql(done) == "welcome")
            self.database.sql(f"""UPDATE {CARDS[self.kind]} SET title = 'From SQL';
                SELECT waxwing.publish('board', 'changed', namespace => 'team-1')""")
            for line in ("see From SQL", "write First", "change"):
                step(line)
            yield step
            step("leave")


def check_host(trial: Trial) -> None:
    host = trial.folder / "a"
    data = host / "lib/caddy/.local/share"
    with hosts(trial.machine, "a"):
        copy(trial.folder / PKI, data / PKI)
        copy(trial.packages, host / "lib/packages")
        # Debian's Node.js is too old for the starter.
        node, npm = (Path(shutil.which(name) or name).resolve() for name in ("node", "npm"))
        shutil.copy(node, host / "bin/node")
        (host / "bin/npm").write_text(f'#!/bin/sh\nexec {npm} --offline --cache {PACKAGES} "$@"\n')
        prepare = f"""chmod +x /usr/local/bin/npm; chmod -R a+rwX {PACKAGES}
            printf '[global]\\nno-index = true\\nfind-links = {PACKAGES}\\n' >/etc/pip.conf
            chown -R caddy: /var/lib/caddy; cp --remove-destination '{trial.root}' /{AUTHORITIES}"""
        run(trial.machine.tools / "ssh", "-l", "root", "a", f"set -e; {prepare}")
        trial.follow_readme()
        wait_until("the backend answers through Caddy", 30, lambda: trial.is_healthy(DOMAIN))
        with trial.users(data):
            pass
        on_host = partial(run, trial.machine.tools / "ssh", "-l", "root", "a")
        old = on_host("cat /run/waxwing-worker.pid").strip()
        trial.type("echo CHANGED=1 >>waxwing-deploy/backend.env; waxwing-deploy/apply.sh")
        on_host(f"! test -e /proc/{old}/cwd")
        trial.repeat_job()


def check_platform(trial: Trial) -> None:
    folder, pushed, base = trial.folder, trial.folder / "pushed", trial.folder / "base"
    (folder / "hosts").write_text(f"127.0.0.1 localhost\n{GATEWAY} {DOMAIN} live.{DOMAIN}\n")
    shell(f"mount --bind hosts /etc/hosts; ip address add {GATEWAY}/32 dev lo", folder)
    # The old and the new deployment each have a node, a backend and a worker.
    add_networks([10, 11, 12, 20, 21, 22])
    trial.follow_readme()
    shell(f"{COMMIT}; git clone -q . ../pushed", trial.clone)
    copy(trial.root, base / AUTHORITIES)
    (base / "waxwing").symlink_to(trial.machine.program)
    copy(trial.root, folder / "backend" / AUTHORITIES)
    copy(trial.packages, folder / f"backend{PACKAGES}")

    # The README has a table of the services.
    row = r"^\| `(\S*)example.com` \| `(\S+)` \| `(\S+)` \| `(\S+)` \|$"
    rows = re.findall(row, (pushed / "README.md").read_text(), re.M)
    services, sites = [], []
    for number, (prefix, dockerfile, file, health) in enumerate(rows):
        image = build(pushed / dockerfile, pushed, folder / Path(file).stem, base, OFFLINE)
        variables = dict(it.split("=", 1) for it in (trial.clone / file).read_text().splitlines())
        if dockerfile == "Dockerfile":
            variables |= dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"), f"/{AUTHORITIES}")
        services.append((prefix + DOMAIN, image, variables))
        sites.append(site(prefix + DOMAIN, health, [20 + number, 10 + number]))

    command = re.findall(r"command\s+`(./serve worker)`", (pushed / "README.md").read_text())[0]

    def deploy(stack: ExitStack, first: int) -> None:
        for number, (domain, image, variables) in enumerate(services, first):
            if domain == DOMAIN:
                worker = replace(image, commands=image.commands | {"CMD": command.split()})
                stack.enter_context(instance(worker, variables, first + len(services)))
            stack.enter_context(instance(image, variables, number))
            is_routed = partial(trial.is_healthy, domain, address(number))
            wait_until(f"{domain} leads to the instance {number}", 60, is_routed, pause=0.2)

    with proxy(folder, sites), ExitStack() as old, ExitStack() as new:
        deploy(old, 10)
        with trial.users(folder) as step:
            deploy(new, 20)
            # Ann's page stays with the old node, and Bob's goes to the new one.
            step("reload")
            step("write During")
            old.close()
            step("online")
            step("write After")
            trial.repeat_job()


def check(program: Path, parent: Path, target: str) -> None:
    shell("ip link set lo up; mkdir -p /run/netns; mount -t tmpfs waxwing /run/netns")
    os.environ["WAXWING_BIN"] = str(program)
    # This network namespace has no link to the machine's network.
    with temporary_postgres(fsync="off", listen_addresses="0.0.0.0") as database:
        with (database.data / "pg_hba.conf").open("a") as file:
            file.write("host all shop all scram-sha-256\n")
        database.sql("""CREATE USER shop PASSWORD 'word'; ALTER DATABASE postgres OWNER TO shop;
            SELECT pg_reload_conf()""")
        trial = Trial(program, parent, target, database)
        (check_host if target == "host" else check_platform)(trial)


def ship(program: Path, targets: list[str], kind: str) -> bool:
    """Whether a starter passes on these targets. Only a failure prints its logs."""
    passed = True
    with tempfile.TemporaryDirectory() as name:
        (parent := Path(name, kind)).mkdir()
        # The packages must fit the Python of the host.
        path = ("/usr/bin:" if kind == "django" else "") + os.environ["PATH"]
        script = f"'{program}' -q new {kind} shop; cd shop; git init -q; {COMMIT}; {DOWNLOAD[kind]}"
        shell(script, parent, PATH=path)
        for target in targets:
            inside = [sys.executable, __file__, str(program), "inside", str(parent), target]
            # All processes of a trial end with its first one, a shell that also reaps orphans.
            command = [*UNSHARE, "sh", "-c", '"$@" 2>&1; exit', "sh", *inside]
            done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=900)
            result = f"FAILED\n{done.stdout}" if done.returncode else "passed"
            print(f"deploy_starters: {kind}, {target}: {result}", flush=True)
            passed &= done.returncode == 0
    return passed


def missing_requirement() -> str | None:
    """Why this machine can't run the deployments, if it can't."""
    if os.geteuid() != 0:
        return "needs root"
    for tool in ("unshare", "ip", "caddy", os.environ.get("CHROMIUM", "chromium")):
        if not shutil.which(tool):
            return f"{tool} is missing"
    if subprocess.run([*UNSHARE, "true"]).returncode != 0:
        return "needs network, mount and PID namespaces"
    return None


def main(program: Path, words: list[str]) -> None:
    os.umask(0o022)
    if words[:1] == ["inside"]:
        return check(program, Path(words[1]), words[2])
    if not set(words) <= {*CARDS, *HEADINGS}:
        sys.exit(__doc__)
    if reason := missing_requirement():
        print(f"deploy_starters: not run ({reason})")
        sys.exit(NOTHING_CHECKED)
    kinds, targets = ([it for it in of if it in words] or list(of) for of in (CARDS, HEADINGS))
    with ThreadPoolExecutor() as pool:
        sys.exit(not all(list(pool.map(partial(ship, program, targets), kinds))))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve(), sys.argv[2:])

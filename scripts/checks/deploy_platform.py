"""Plays a platform such as Render: it builds Dockerfiles, and runs them behind one proxy with TLS.

It needs root, and network and mount namespaces of its own. An image is a folder, and the programs
of this machine stand in for its base image. An instance can write only to its own /tmp, and can't
reach other instances.
"""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from deploy_generated import GATEWAY, process
from deploy_nodes import shell
from nodes import Failed

PORT = 10_000
AUTHORITIES = "etc/ssl/certs/ca-certificates.crt"
#: Takes the image's folder, `ro` or `rw`, the user and a command.
ENTER = """
    mount --bind "$0" "$0"; cd "$0"
    for name in usr etc/alternatives; do mount --bind -o ro /$name $name; done
    mount --rbind /dev dev; mount --rbind /proc proc; mount -t tmpfs tmp tmp
    mount -o "remount,bind,$1" "$0"
    exec chroot --userspec "$2" . "${@:3}"
"""


@dataclass
class Image:
    root: Path
    variables: dict[str, str] = field(default_factory=lambda: {"PATH": "/usr/local/bin:/usr/bin"})
    user: str = "0:0"
    folder: str = "/"
    commands: dict[str, list[str]] = field(default_factory=lambda: {"ENTRYPOINT": [], "CMD": []})

    def path(self, name: str) -> Path:
        return self.root / Path(self.folder, name).relative_to("/")

    def enter(self, mode: str, variables: dict[str, str], command: list[str]) -> list[str]:
        assignments = map("=".join, (self.variables | variables).items())
        inside = ["/usr/bin/env", "-i", "-C", self.folder, *assignments, *command]
        return [
            "unshare",
            "--mount",
            "bash",
            "-euc",
            ENTER,
            str(self.root),
            mode,
            self.user,
            *inside,
        ]


def copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shell('cp -rLT "$SOURCE" "$TARGET"', SOURCE=str(source), TARGET=str(target))


def build(dockerfile: Path, context: Path, root: Path, base: Path, more: dict[str, str]) -> Image:
    """Builds into `root`. `base` has the files of Waxwing's image, and `RUN` receives `more`."""
    root.mkdir(exist_ok=True)
    shell("mkdir -p usr etc/alternatives dev proc tmp; cp /etc/{hosts,passwd,group} etc", root)
    shell("ln -s usr/{bin,lib,lib64} .", root)
    image = Image(root)
    for line in dockerfile.read_text().splitlines():
        verb, _, rest = line.partition(" ")
        if verb == "COPY":
            source, target = (word for word in rest.split() if not word.startswith("--"))
            copy((base if "--from=" in rest else context) / source.lstrip("/"), image.path(target))
        elif verb == "RUN":
            subprocess.run(image.enter("rw", more, ["sh", "-c", rest]), check=True, timeout=300)
        elif verb == "ENV":
            image.variables |= dict(word.split("=", 1) for word in shlex.split(rest))
        elif verb == "WORKDIR":
            image.folder = rest
        elif verb == "USER":
            image.user = rest
        elif verb in image.commands:
            image.commands[verb] = json.loads(rest)
        elif verb not in ("", "#", "FROM", "EXPOSE"):
            raise Failed(f"{dockerfile}: add the instruction {verb} to {__file__}")
    return image


def address(number: int) -> str:
    return f"10.0.{number}.2:{PORT}"


def add_networks(numbers: Iterable[int]) -> None:
    """Connects a network namespace for each instance. Call it before a browser starts.

    Chromium aborts its requests when a link or an address appears. So the links get no IPv6
    address, which the kernel would add seconds later.
    """
    for number in numbers:
        name = f"instance{number}"
        shell(f"""ip netns add {name}; ip link add name {name} type veth peer eth0 netns {name}
            ip link set {name} addrgenmode none; ip link set {name} up
            ip address add 10.0.{number}.1/24 dev {name}
            ip -n {name} address add 10.0.{number}.2/24 dev eth0
            ip -n {name} link set eth0 up; ip -n {name} link set lo up
            ip -n {name} route add {GATEWAY} via 10.0.{number}.1""")


@contextmanager
def instance(image: Image, variables: dict[str, str], number: int) -> Iterator[None]:
    """Runs an image at `address(number)`. It must end cleanly within 30 seconds of SIGTERM."""
    command = image.commands["ENTRYPOINT"] + image.commands["CMD"]
    entered = image.enter("ro", variables | {"PORT": str(PORT)}, command)
    with process(["nsenter", f"--net=/run/netns/instance{number}", *entered]) as child:
        yield
        child.terminate()
        if child.wait(30) != 0:
            raise Failed(f"{command} ends with the code {child.returncode}")


def site(domain: str, health: str, numbers: list[int]) -> str:
    """A part of a Caddyfile. New connections go to the first healthy instance of the list."""
    return f"""{domain} {{
        reverse_proxy {" ".join(map(address, numbers))} {{
            lb_policy first
            health_uri {health}
            health_interval 300ms
            header_down Instance {{upstream_hostport}}
        }}
    }}
    """


@contextmanager
def proxy(folder: Path, sites: list[str]) -> Iterator[None]:
    """Runs Caddy, with its data in `folder`/caddy."""
    options = "{\nskip_install_trust\nadmin off\nlog {\nexclude http tls\n}\n}\n"
    (folder / "Caddyfile").write_text(options + "".join(sites))
    home = dict.fromkeys(("HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(folder))
    with process([str(shutil.which("caddy")), "run"], cwd=folder, env=home):
        yield

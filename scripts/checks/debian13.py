"""Debian 13 in a folder, for checks that need its Rails 7.2, Rack 3 and Ruby 3.3.

Invariant: the folder is used only if its build has finished, and commands only read it.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

from cluster_checks import NotRun
from nodes import Failed
from postgres import TARGET, programs

ROOT = TARGET.resolve() / "ci/debian-13"
#: The last one is for psql.
PACKAGES = "rails puma ruby-pg ruby-redis git libreadline8t64"
#: The build writes PACKAGES into this file as its last step.
STAMP = ROOT / "packages"
PATH = "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin"
# The mounts and processes of the build end with these namespaces.
UNSHARE = ["unshare", "--mount-proc", "--pid", "--kill-child"]
# `debootstrap --include` can't resolve the dependencies of Rails.
BUILD = f"""
    umask 022
    rm -rf --one-file-system "$0"
    debootstrap --variant=minbase trixie "$0"
    chroot "$0" apt-get install -y --no-install-recommends -o Acquire::Retries=3 \\
        -o Dpkg::Options::=--force-unsafe-io {PACKAGES}
    chroot "$0" apt-get clean
    echo 127.0.0.1 localhost >"$0/etc/hosts"
"""
# A dump needs the pg_dump of the server's version.
ENTER = """
    mount --bind -o ro "$0" "$0"
    mount --bind "$1" "$0/tmp"
    mount --bind -o ro "$2" "$0/usr/local/bin"
    mount --rbind /dev "$0/dev"
    mount --rbind /proc "$0/proc"
    shift 2
    exec chroot "$0" env -i "$@"
"""


def install() -> None:
    """Builds the folder if it is missing, unfinished, or has other packages."""
    if os.geteuid() != 0:
        raise NotRun("Debian 13 needs root")
    if not shutil.which("unshare") or subprocess.run([*UNSHARE, "true"]).returncode != 0:
        raise NotRun("Debian 13 needs mount and PID namespaces")
    ROOT.parent.mkdir(parents=True, exist_ok=True)
    with ROOT.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (STAMP.exists() and STAMP.read_text() == PACKAGES):
            build()


def build() -> None:
    if not shutil.which("debootstrap", path=PATH):
        raise NotRun("Debian 13 needs debootstrap")
    if os.statvfs(ROOT.parent).f_flag & (os.ST_NODEV | os.ST_NOEXEC):
        raise NotRun(f"debootstrap needs devices and programs in {ROOT.parent}")
    STAMP.unlink(missing_ok=True)
    variables = {**os.environ, "PATH": PATH, "LC_ALL": "C", "DEBIAN_FRONTEND": "noninteractive"}
    # debootstrap gives up after one failed download.
    for _ in range(2):
        done = subprocess.run(
            [*UNSHARE, "sh", "-ec", BUILD, ROOT],
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        )
        if done.returncode == 0:
            STAMP.write_text(PACKAGES)
            return
    raise Failed(f"can't build {ROOT}:\n{done.stdout[-3000:]}")


def inside(folder: Path, script: str, variables: Mapping[str, str]) -> list[str]:
    """A command that runs a script of bash in Debian 13, with only these variables.

    The script sees `folder` as /tmp, and starts there. It has the process id of the command.
    """
    settings = {"PATH": f"/tmp/bin:{PATH}", "HOME": "/tmp", "LANG": "C.UTF-8", **variables}
    command = ["env", f"PATH={PATH}", "unshare", "--mount", "sh", "-ec", ENTER]
    command += [str(ROOT), str(folder), str(programs())]
    command += [f"{name}={value}" for name, value in settings.items()]
    return [*command, "bash", "-euo", "pipefail", "-c", f"cd /tmp\n{script}"]

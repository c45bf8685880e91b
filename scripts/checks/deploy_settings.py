"""Checks the settings, exit codes and times of a node in the deployment files.

    deploy_settings.py WAXWING

The exit code is 0 if the node accepts the settings of the Kubernetes manifest, with the files that
the comment in the manifest creates, and if nothing kills a node while it drains.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

FOLDER = Path(__file__).resolve().parents[1] / "deploy"
# 30 s for the clients, 20 s for leaving the cluster, 8 s for closing.
DRAIN_MAX_S = 60
POD = {"NODES": "3", "POD_NAME": "waxwing-0", "POD_NAMESPACE": "default", "POD_IP": "10.0.0.5"}
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WAXWING")}


def expect(condition, what):
    if not condition:
        sys.exit(what)


def run(command, **more):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, stdin=subprocess.DEVNULL, **more)


def create_files(program, manifest, folder):
    """Runs the commands in the manifest's comment, up to those for kubectl."""
    comment = re.match(r"(#.*\n)+", manifest)[0]
    commands = "\n".join(re.findall(r"^#   (.*)", comment, re.M)).split("kubectl")[0]
    script = f'set -eu\nwaxwing() {{ "{program}" "$@"; }}\n{commands}'
    made = run(["bash", "-c", script], cwd=folder, env=ENVIRONMENT)
    expect(made.returncode == 0, f"the commands in kubernetes.yaml fail:\n{made.stderr}")
    readable = [file.name for file in folder.iterdir() if file.suffix != ".pem" and file.stat().st_mode & 0o077]
    expect(not readable, f"the commands in kubernetes.yaml let other users read {readable}")


def check_manifest(program, folder):
    manifest = (FOLDER / "kubernetes.yaml").read_text()
    create_files(program, manifest, folder)
    (stateful_set,) = (one for one in yaml.safe_load_all(manifest) if one["kind"] == "StatefulSet")
    (size,) = (one["data"]["expect"] for one in yaml.safe_load_all(manifest) if one["kind"] == "ConfigMap")
    expect(int(size) == stateful_set["spec"]["replicas"], "the nodes of kubernetes.yaml expect another number than it starts")
    (folder / "expect").write_text(size)
    pod = stateful_set["spec"]["template"]["spec"]
    (container,) = pod["containers"]

    settings = {}
    for one in container["env"]:
        if one["name"] not in POD and "value" in one:
            value = re.sub(r"\$\((\w+)\)", lambda name: POD[name[1]], one["value"])
            settings[one["name"]] = re.sub("/etc/waxwing|/etc/size|/var/lib/waxwing", str(folder), value)
    checked = run([program, "check-config"], env=ENVIRONMENT | settings)
    expect(checked.returncode == 0, f"the node refuses the settings of kubernetes.yaml:\n{checked.stderr}")
    expect("warning" not in checked.stderr, f"the node warns about the settings of kubernetes.yaml:\n{checked.stderr}")

    shown = run([program, "certs", "show", "-o", "json", folder / "waxwing-0.pem"], env=ENVIRONMENT)
    host = settings["WAXWING_ADVERTISE_GRPC"].rsplit(":", 1)[0]
    expect(host in json.loads(shown.stdout)[0]["hosts"], f"the certificate of kubernetes.yaml does not contain {host}")
    peer = settings["WAXWING_ADVERTISE_PEER"]
    expect(peer.startswith(POD["POD_IP"]), f"other nodes may get an old address for {peer}; advertise the pod's address")

    before = container["lifecycle"]["preStop"]["sleep"]["seconds"]
    grace = pod["terminationGracePeriodSeconds"]
    expect(grace >= before + DRAIN_MAX_S, f"Kubernetes kills a node after {grace} s, while it drains")


def check_unit(program, folder):
    unit = (FOLDER / "waxwing.service").read_text()

    def value(name):
        return re.search(f"^{name}=(.*)", unit, re.M)[1]

    expect(int(value("TimeoutStopSec")) >= DRAIN_MAX_S, "systemd kills a node while it drains")
    expect(not re.search("^ExecStartPre=", unit, re.M), "systemd restarts a unit whose ExecStartPre fails, whatever its exit code")
    programs = set(re.findall(r"^Exec\w+=(\S+)", unit, re.M))
    expect(programs == {"/usr/local/bin/waxwing"}, f"the unit needs programs that a host may lack: {programs}")
    wrong = folder / "wrong.toml"
    wrong.write_text("[node]\nnosuch = 1\n")
    command = value("ExecStart").replace("/etc/waxwing/waxwing.toml", str(wrong)).split()
    started = run([program, *command[1:]], env=ENVIRONMENT)
    final = value("RestartPreventExitStatus").split()
    expect(str(started.returncode) in final, f"systemd restarts a node that ends with {started.returncode} for its configuration")
    # No process has this id.
    command = value("ExecReload").replace("/etc/waxwing/waxwing.toml", str(wrong)).replace("$MAINPID", str(2**31 - 1)).split()
    reloaded = run([program, *command[1:]], env=ENVIRONMENT)
    expect(reloaded.returncode != 0 and "node.nosuch" in reloaded.stderr, f"a reload does not report a wrong file:\n{reloaded.stderr}")


def check_compose():
    compose = yaml.safe_load((FOLDER / "../../docker-compose.yml").read_text())
    for name, service in compose["services"].items():
        ports = service["ports"]
        expect(all(port.startswith("127.0.0.1:") for port in ports), f"other hosts can reach the container {name}")
        expect(any(port.endswith(":7404") for port in ports), f"browsers can't reach the container {name}")
    grace = compose["x-node"]["stop_grace_period"]
    expect(int(grace.removesuffix("s")) >= DRAIN_MAX_S, f"Docker Compose kills a node after {grace}, while it drains")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as name:
        check_manifest(sys.argv[1], Path(name))
        check_unit(sys.argv[1], Path(name))
    check_compose()

"""Runs three nodes with the settings of docker-compose.yml, and of the Kubernetes manifest.

    deploy_nodes.py WAXWING         as root

Each node has a network namespace, as in a container. The exit code is 0 if a web page on one node
receives a message from another, if the port refuses other pages, and if a reload applies a new key.
"""

from __future__ import annotations

import os
import re
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from pathlib import Path

import yaml
from nodes import ENVIRONMENT, Failed, run, wait_until

SCRIPTS = Path(__file__).resolve().parents[1]
MANIFEST = SCRIPTS / "deploy/kubernetes.yaml"
ORIGIN = "https://app.example.com"
#: The beginning of the addresses, and the prefix length. The gateway has the address 1.
IPV4, IPV6 = ("172.18.0.", 24), ("fd00::", 64)


@dataclass
class Container:
    address: str
    #: The names of the address. The certificate has the first one.
    names: list[str]
    settings: dict[str, str]


@dataclass
class Deployment:
    containers: list[Container]
    network: tuple[str, int]
    #: The folder with ca.pem, access.toml and app.secret.
    shared: Path
    key: Path
    #: The name at which pages use TLS.
    tls_name: str | None


def shell(script: str, folder: Path | None = None, **variables: str) -> str:
    command = ["bash", "-euc", script]
    return subprocess.check_output(command, cwd=folder, env=ENVIRONMENT | variables, text=True)


def compose(program: Path, folder: Path) -> Deployment:
    shell(f"'{SCRIPTS}/compose-access.sh' .", folder, WAXWING_BIN=str(program))
    services = yaml.safe_load((SCRIPTS.parent / "docker-compose.yml").read_text())["services"]
    containers = []
    for number, (name, service) in enumerate(services.items(), 2):
        settings = service["environment"] | {"WAXWING_NODE_DATA_DIR": "/var/lib/waxwing"}
        for volume in service["volumes"]:
            source, target = volume.split(":")[:2]
            settings = {k: v.replace(target, str(folder / source)) for k, v in settings.items()}
        containers.append(Container(f"{IPV4[0]}{number}", [name], settings))
    return Deployment(containers, IPV4, folder / "compose/shared", folder / "compose/app.key", None)


def kubernetes(program: Path, folder: Path, network: tuple[str, int]) -> Deployment:
    """Runs the commands in the manifest's comment. A pod sees only the files of the secret."""
    commands = re.findall(r"^#   (.*)", MANIFEST.read_text(), re.M)
    functions = f"""mkdir secret; waxwing() {{ '{program}' -q "$@"; }}
        kubectl() {{ for word; do [[ $word != --from-file=* ]] || cp "${{word#*=}}" secret; done; }}
        """
    shell(functions + "\n".join(commands).split("kubectl apply")[0], folder)
    (for_ipv6,) = (command.split(" | ")[0] for command in commands if command.startswith("sed "))
    manifest = shell(for_ipv6, MANIFEST.parent) if network == IPV6 else MANIFEST.read_text()
    objects = {one["kind"]: one for one in yaml.safe_load_all(manifest)}
    nodes = objects["StatefulSet"]
    (folder / "expect").write_text(objects["ConfigMap"]["data"]["expect"])
    variables = nodes["spec"]["template"]["spec"]["containers"][0]["env"]
    containers = []
    for index in range(3):
        name, address = f"waxwing-{index}", f"{network[0]}{index + 2}"
        replaced = {
            "$(POD_NAME)": name,
            "$(POD_NAMESPACE)": "default",
            "$(POD_IP)": address,
            "/etc/waxwing": str(folder / "secret"),
            "$(NODES)": "3",
            "/etc/size": str(folder),
            "/var/lib/waxwing": str(folder / name),
        }
        settings = {one["name"]: one["value"] for one in variables if "value" in one}
        for old, new in replaced.items():
            settings = {key: value.replace(old, new) for key, value in settings.items()}
        names = [f"{name}.waxwing-nodes.default.svc.cluster.local", "waxwing-nodes"]
        containers.append(Container(address, names, settings))
    service = "waxwing-browsers.default.svc.cluster.local"
    containers[1].names.append(service)
    return Deployment(containers, network, folder / "secret", folder / "backend.key", service)


@contextmanager
def started(program: Path, deployment: Deployment, folder: Path) -> Iterator[list[int]]:
    """Starts the nodes on a network without other hosts. Yields their process ids."""
    prefix, bits = deployment.network
    # An IPv6 address is usable at once without the detection of duplicates.
    suffix = f"/{bits} nodad" if deployment.network == IPV6 else f"/{bits}"
    hosts = [f"{one.address} {' '.join(one.names)}\n" for one in deployment.containers]
    (folder / "hosts").write_text("".join(hosts))
    (folder / "host.conf").write_text("multi on\n")
    with ExitStack() as stack:
        for file in ("hosts", "host.conf"):
            shell(f"mount --bind {file} /etc/{file}", folder)
            stack.callback(shell, f"umount /etc/{file}")
        shell(f"""ip link add name pods up type bridge
            ip address add {prefix}1{suffix} dev pods""")
        stack.callback(shell, "ip link delete pods")
        pids = []
        for index, container in enumerate(deployment.containers):
            space = f"{folder.name}{index}"
            shell(f"""ip netns add {space}
                ip link add name {space} master pods up type veth peer name eth0 netns {space}
                ip -n {space} address add {container.address}{suffix} dev eth0
                ip -n {space} link set eth0 up
                ip -n {space} link set lo up""")
            command = ["ip", "netns", "exec", space, str(program), "start"]
            node = subprocess.Popen(command, env=ENVIRONMENT | container.settings)
            stack.callback(node.wait)
            stack.callback(node.kill)
            pids.append(node.pid)
        yield pids


def open_events(deployment: Deployment, token: str, tls_name: str | None) -> HTTPResponse:
    """Sends the request of an `EventSource` to the second node. Reading ends after a quiet time."""
    if tls_name:
        context = ssl.create_default_context(cafile=deployment.shared / "ca.pem")
        connection: HTTPConnection = HTTPSConnection(tls_name, 7404, timeout=20, context=context)
    else:
        connection = HTTPConnection(deployment.containers[1].address, 7404, timeout=20)
    path = f"/v1/events?topic=news&access_token={token}"
    connection.request("GET", path, headers={"Origin": ORIGIN, "Accept": "text/event-stream"})
    return connection.getresponse()


def check(program: Path, deployment: Deployment, pids: list[int]) -> None:
    first, shared = deployment.containers[0], deployment.shared

    def succeeds(key: str, *arguments: str) -> bool:
        node = ["--node", f"{first.names[0]}:7400", "--tls-ca", str(shared / "ca.pem")]
        try:
            run(program, *node, *arguments, key=key.strip())
        except Failed as failed:
            print(failed, file=sys.stderr)
            return False
        return True

    wait_until("the first node is ready", 60, lambda: succeeds("", "health", "--ready"))
    key = run(program, "key", "create", "--file", shared / "access.toml", "--observe")
    if succeeds(key, "members"):
        raise Failed("the node knows a new key before a reload")
    reload = [str(program), "reload", "--pid", str(pids[0])]
    subprocess.run(reload, env=ENVIRONMENT | first.settings, check=True)
    wait_until("the node knows a new key", 10, lambda: succeeds(key, "members"))
    if not succeeds(key, "wait", "--members", "3", "--converged", "--timeout", "50s"):
        raise Failed("the nodes form no cluster")

    signer = ["--issuer", "app", "--sign-with", shared / "app.secret"]
    token = run(
        program, "token", "mint", *signer, "--subject", "ann", "--subscribe", "news"
    ).strip()
    events = open_events(deployment, token, deployment.tls_name)
    if events.status != 200 or events.headers["Access-Control-Allow-Origin"] not in (ORIGIN, "*"):
        raise Failed(f"a page gets the status {events.status}, with\n{events.headers}")
    succeeds(deployment.key.read_text(), "publish", "news", "hello")
    if b"data: hello\n" not in events:
        raise Failed("the page receives no message")
    if open_events(deployment, "", deployment.tls_name).status != 401:
        raise Failed("a page needs no token")
    if deployment.tls_name:
        try:
            open_events(deployment, token, None)
        except ConnectionError:
            return
        raise Failed("a page of another host needs no TLS")


def main(program: Path) -> None:
    shell("mkdir -p /run/netns; mount -t tmpfs waxwing /run/netns")
    with tempfile.TemporaryDirectory() as name:
        for kind, network in (("compose", None), ("ipv4", IPV4), ("ipv6", IPV6)):
            print(f"deploy_nodes: {kind}", flush=True)
            folder = Path(name, kind)
            folder.mkdir()
            files = kubernetes(program, folder, network) if network else compose(program, folder)
            with started(program, files, folder) as pids:
                check(program, files, pids)


if __name__ == "__main__":
    if len(sys.argv) == 2:
        # The script changes networks and mounts, so it continues in namespaces of its own.
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv, "inside"])
    if sys.argv[2:] != ["inside"]:
        sys.exit(__doc__)
    try:
        main(Path(sys.argv[1]).resolve())
    except Failed as failure:
        sys.exit(f"deploy_nodes: {failure}")

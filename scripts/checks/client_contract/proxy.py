"""nginx or haproxy in front of the gRPC ports of a run, with the settings of scripts/deploy."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

from nodes import wait_until

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
PROXIES = "nginx", "haproxy"
#: After a reload, the old process ends its connections after this many seconds.
GRACE = 20


class Proxy:
    """The nodes have the hosts 1 to 3 of `network`. The first stream reaches the first node."""

    def __init__(self, name: str, network: str, port: int, folder: Path) -> None:
        self._name, self._network, self._port, self._folder = name, network, port, folder
        self._host = f"{network}.100"
        self.address = f"{self._host}:{port}"
        #: For TLS in nginx: the path of a certificate and its key, without their suffixes.
        self.certificate: Path | None = None
        #: For haproxy: a further line in its section for gRPC.
        self.rule = ""
        self._process: subprocess.Popen[bytes] | None = None

    def _settings(self) -> str:
        if self._name == "nginx":
            text = (DEPLOY / "nginx.conf").read_text()
            grpc = text[text.index("upstream grpc {") : text.index("upstream http {")]
            # Only root may create the default folders.
            kinds = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"
            folders = " ".join(f"{it}_temp_path {self._folder}/{it};" for it in kinds)
            text = f"""daemon off;
                pid {self._folder}/nginx.pid; worker_shutdown_timeout {GRACE}s; events {{}}
                http {{ access_log off; {folders} {grpc} }}"""
            text = text.replace("listen 7400", f"listen {self._host}:7400")
        else:
            text = (DEPLOY / "haproxy.cfg").read_text().partition("listen redis")[0]
            text = f"global\n maxconn 100\n hard-stop-after {GRACE}s\n{text}"
            text = text.replace("bind :", f"bind {self._host}:")
            text = text.replace("listen grpc\n", f"listen grpc\n {self.rule}\n")
        if path := self.certificate:
            files = f"ssl_certificate {path}.pem; ssl_certificate_key {path}.key;"
            text = text.replace("http2 so_keepalive=5s:2s:3;", f"ssl http2; {files}", 1)
        for offset in 0, 2:
            text = text.replace(f":{7400 + offset}", f":{self._port + offset}")
        return text.replace("192.0.2.", f"{self._network}.")

    def start(self) -> None:
        file = self._folder / "proxy.conf"
        file.write_text(self._settings())
        flags = ["-e", "stderr", "-c"] if self._name == "nginx" else ["-W", "-db", "-f"]
        with (self._folder / "proxy.log").open("ab") as log:
            command = [self._name, *flags, str(file)]
            self._process = subprocess.Popen(
                command, stdout=log, stderr=log, start_new_session=True
            )
        wait_until(f"{self._name} listens", 30, self._listens)

    def _listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((self._host, self._port)) == 0

    def workers(self) -> set[str]:
        assert self._process, "the proxy runs"
        pid = self._process.pid
        return set(Path(f"/proc/{pid}/task/{pid}/children").read_text().split())

    def reload(self) -> None:
        assert self._process, "the proxy runs"
        self._process.send_signal(signal.SIGHUP if self._name == "nginx" else signal.SIGUSR2)

    def end(self) -> None:
        if self._process:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()

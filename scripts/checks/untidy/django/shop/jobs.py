import os
import threading
import time
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import waxwing_client
from waxwing_client.django import job

print("package:", waxwing_client.__file__)
lock = threading.Lock()
if port := os.environ.get("METRICS_PORT"):
    metrics = HTTPServer(("127.0.0.1", int(port)), SimpleHTTPRequestHandler)
    threading.Thread(target=metrics.serve_forever, daemon=True).start()


def record(name, line):
    with Path(f"{name}.txt").open("a") as file:
        file.write(f"{line}\n")


@job()
def mail():
    record("mails", "sent")


@job()
def invoice():
    with lock:
        Path("invoices.txt").touch()
        number = len(Path("invoices.txt").read_text().split()) + 1
        time.sleep(0.1)
        record("invoices", number)


@job()
def export():
    """Waits for a supplier, and never looks for a request to stop."""
    record("exports", "began")
    while not Path("delivered").exists():
        time.sleep(0.1)
    record("exports", "ended")

"""A handler process: `-m database_run.handler PORT LOG`. It logs each job before it answers."""

from __future__ import annotations

import json
import os
import random
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from database_run import auction


def answer(log: Path, call: dict[str, Any]) -> dict[str, Any]:
    """Follows the job's plan. The effects name this run of the job."""
    if call.get("type") == "probe":
        return auction.answer_run(call) if "run" in call else {}
    if "version" in call:
        return auction.answer(call)
    run = os.urandom(8).hex()
    with log.open("a") as file:
        file.write(json.dumps({"id": call["id"], "payload": call["payload"], "run": run}) + "\n")
    plan = call["payload"].get("plan")
    if plan is None:
        return {"status": "done"}
    time.sleep(call["payload"]["seconds"])
    if plan == "error" and call["attempt"] == 1:
        return {"status": "error", "error": "first attempt"}
    if plan == "empty":
        return {}
    if plan == "later" and random.random() < 0.5:
        return {"status": "later", "after": 1}
    payload = {"parent": call["id"], "run": run}
    effects = [
        {"type": "publish", "topic": "kept:effects", "event": "ended", "payload": payload},
        {"type": "job", "queue": "effects", "kind": "ended", "payload": payload},
    ]
    if plan == "failed":
        return {"status": "failed", "error": "planned", "effects": effects}
    return {"status": "done", "effects": effects}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        log = Path(sys.argv[2])
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        result = [answer(log, one) for one in body] if isinstance(body, list) else answer(log, body)
        text = json.dumps(result).encode()
        self.send_response_only(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()

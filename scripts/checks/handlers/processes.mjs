// The process of a handler that the tests can kill and suspend.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { until } from "../nodes.mjs";

const BACKEND = fileURLToPath(new URL("backend.mjs", import.meta.url));

// The handler in `backend.mjs`.
export class Backend {
  // All calls, with the time at which they arrived.
  calls = [];

  static async start(url, rate = 10_000) {
    const backend = new Backend();
    const args = [BACKEND, new URL(url).port, `${rate}`];
    backend.process = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
    backend.ended = once(backend.process, "exit");
    let isReady = false;
    createInterface({ input: backend.process.stdout }).on("line", line => {
      const call = JSON.parse(line);
      if (call === "ready") isReady = true;
      else backend.calls.push({ ...call, at: performance.now() });
    });
    await until("the handler listens", () => isReady);
    return backend;
  }

  signal(name) {
    this.process.kill(name);
  }

  async end() {
    this.signal("SIGKILL");
    await this.ended;
  }
}

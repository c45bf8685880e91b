// Runs the tests of python_clients.py, with the Python in PYTHON.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { sign } from "../../../examples/web/token.mjs";

const SCRIPT = fileURLToPath(new URL("python_clients.py", import.meta.url));
const ALL = { subscribe: ["*"], presence: ["*"] };
const TESTS = {
  channel: "realtime for Python: broadcast and presence",
  history: "realtime for Python: a topic with history, and its replay",
  device: "phxsocket: a device sends and receives",
};

const python = args => promisify(execFile)(process.env.PYTHON ?? "python3", ["-B", ...args], { timeout: 50_000 });

// CI sets PYTHON, so a missing package fails there.
export const hasPython = async packages =>
  Boolean(process.env.PYTHON) || python(["-c", `import ${packages}`]).then(() => true, () => false);

export async function testPython(tests, { nodes: [a, b, c] }) {
  if (!await hasPython("phxsocket, realtime")) {
    return tests.skip("clients for Python", "set PYTHON to a Python with the packages of scripts/requirements.txt");
  }
  for (const [test, name] of Object.entries(TESTS)) {
    await tests.run(name, () => python([SCRIPT, test, a.web, b.web, c.http, sign("ann", ALL), sign("bob", ALL)]));
  }
}

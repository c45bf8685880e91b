// Tests each example in examples/handlers: first with signed requests, and then as the handler of
// real nodes, in a chat with phoenix.js.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../nodes.mjs";
import { openPage, result } from "./phoenix.mjs";

// Development nodes sign their calls with this secret.
const SECRET = "whsec_d2F4d2luZy1kZXZlbG9wbWVudC1oYW5kbGVyLXNlY3JldA==";
const FOLDER = fileURLToPath(new URL("../../../examples/handlers/", import.meta.url));
const PYTHON = process.env.PYTHON ?? "python3";

const works = (program, ...args) => spawnSync(program, args, { stdio: "ignore" }).status === 0;
const seenInLog = ({ log }, user, topic) => readFileSync(log, "utf8").includes(`${user} has left ${topic}`);
const seenInDatabase = ({ folder }, user) => {
  const query = "import sqlite3, sys; print(sqlite3.connect('chat.db').execute('SELECT time FROM last_seen WHERE user = ?', sys.argv[1:]).fetchone()[0])";
  const { stdout } = spawnSync(PYTHON, ["-c", query, user], { cwd: folder });
  return Math.abs(Date.now() - Number(stdout)) < 60_000;
};

const EXAMPLES = [
  {
    name: "django_app.py",
    command: port => [PYTHON, join(FOLDER, "django_app.py"), "runserver", "--noreload", `127.0.0.1:${port}`],
    missing: () => !works(PYTHON, "-c", "import django") && "pip install -r scripts/requirements.txt",
    hasSeen: seenInDatabase,
  },
  {
    name: "express.mjs",
    command: () => [process.execPath, join(FOLDER, "express.mjs")],
    missing: () => !existsSync(join(FOLDER, "node_modules/express")) && "npm ci --prefix examples/handlers",
    hasSeen: seenInLog,
  },
  {
    name: "function.mjs",
    command: () => [process.execPath, join(FOLDER, "serve.mjs")],
    missing: () => false,
    hasSeen: seenInLog,
  },
  {
    name: "handler.php",
    command: port => ["php", "-S", `127.0.0.1:${port}`, join(FOLDER, "handler.php")],
    missing: () => !works("php", "--version") && "apt-get install php-cli, or: brew install php",
    hasSeen: seenInLog,
  },
];

// `url` is the address of the handler in the nodes.
export async function testExamples(tests, { cluster: { web }, url, folder: logs }) {
  for (const example of EXAMPLES) {
    const { name } = example;
    const missing = example.missing();
    if (missing) {
      tests.skip(name, missing);
      continue;
    }
    const folder = join(logs, name);
    mkdirSync(folder, { recursive: true });
    const backend = { folder, log: join(folder, "log") };
    const [program, ...args] = example.command(new URL(url).port);
    const log = openSync(backend.log, "a");
    const env = { ...process.env, PORT: new URL(url).port, WAXWING_HANDLER_SECRET: SECRET };
    const server = spawn(program, args, { cwd: folder, env, stdio: ["ignore", log, log] });
    const ended = once(server, "exit");
    const end = () => server.kill();
    process.on("exit", end);
    try {
      await tests.run(`${name}: only signed calls are answered`, () => testSignatures(url));
      await tests.run(`${name}: a chat is moderated`, () => testChat(web, backend, example.hasSeen));
    } finally {
      end();
      await ended;
      process.off("exit", end);
    }
  }
}

function sign(call, { secret = SECRET, at = Math.floor(Date.now() / 1000) } = {}) {
  const [id, body] = [randomUUID(), JSON.stringify(call)];
  const key = Buffer.from(secret.replace("whsec_", ""), "base64");
  const signature = createHmac("sha256", key).update(`${id}.${at}.${body}`).digest("base64");
  const headers = { "webhook-id": id, "webhook-timestamp": `${at}`, "webhook-signature": `v1,${signature}` };
  return { method: "POST", headers: { "content-type": "application/json", ...headers }, body };
}

async function testSignatures(url) {
  const status = request => fetch(url, request).then(it => it.status, () => 0);
  const call = { id: "1", type: "join", time: Date.now(), namespace: "default", topic: "room:1", client: "c", epoch: 1, user: "ann", payload: {} };
  const accepts = async request => assert.ok([200, 204].includes(await status(request)), "a signed call is refused");
  await until("the backend answers", async () => await status(sign(call)) !== 0);
  await accepts(sign(call));

  const signed = sign(call);
  const signature = signed.headers["webhook-signature"];
  const other = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;
  const withHeaders = headers => ({ ...signed, headers: { ...signed.headers, ...headers } });
  for (const [what, request] of Object.entries({
    "without a signature": { method: "POST", body: signed.body },
    "without anything": { method: "POST" },
    "with another body": { ...signed, body: signed.body.replace("ann", "bob") },
    "with another id": withHeaders({ "webhook-id": "2" }),
    "with another secret": sign(call, { secret: other }),
    "with a short signature": withHeaders({ "webhook-signature": "v1," }),
    "with a strange signature": withHeaders({ "webhook-signature": signature.replace(/.$/, "é") }),
    "that is old": sign(call, { at: Math.floor(Date.now() / 1000) - 400 }),
  })) assert.equal(await status(request), 401, `a call ${what}`);
  // While the secret is replaced, calls have two signatures.
  const { headers } = sign(call, { secret: other });
  await accepts(withHeaders({ "webhook-signature": `${headers["webhook-signature"]} ${signature}` }));

  // Pages can send any payload. The example must continue to work.
  for (const payload of [null, [], "text", 7, undefined]) await status(sign({ ...call, type: "event", event: "chat", payload }));
  await accepts(sign(call));
}

async function testChat(web, backend, hasSeen) {
  const topic = `room:${randomUUID()}`;
  const pages = ["ann", "max", "eve"].map(user => openPage(web, user));
  const [ann, max, eve] = pages.map(page => page.room(topic));
  try {
    // The last backend has ended, so the first joins can fail. phoenix.js repeats them.
    for (const channel of [ann, max]) {
      channel.join();
      await until("the page has joined", () => channel.isJoined());
    }
    await assert.rejects(result(eve.join()), { reason: "stranger", message: "only ann, bob and max may join" });
    await until("the stranger's page has stopped", () => eve.state === "closed");
    await assert.rejects(result(max.push("chat", { text: "Buy!" })), { reason: "muted" });
    await result(ann.push("chat", { text: "Hello", user: "bob" }));
    await until("max has the message", () => max.got.length > 0);
    assert.deepEqual(max.got, [["chat", { text: "Hello", user: "ann" }]]);
    await result(ann.leave());
    await until("the backend has noted that ann has left", () => hasSeen(backend, "ann", topic));
    assert.ok(!hasSeen(backend, "eve", topic), "a stranger was never there");
  } finally {
    pages.forEach(page => page.close());
  }
}

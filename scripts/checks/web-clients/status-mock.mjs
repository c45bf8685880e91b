#!/usr/bin/env node
// Serves the status page with prepared documents, to work on it without a node:
//
//   scripts/checks/web-clients/status-mock.mjs [PORT]
//
// It listens on 127.0.0.1 only, and prints the addresses. It joins the files of the page and sends
// its policy as crates/http/src/page.rs does, and answers like
// crates/http/src/operator. Add #dev=developer to an address for the developer's part.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { SCENES, answer, jobsOverview, ofDeveloper, past } from "./status-documents.mjs";

const FOLDER = new URL("../../../crates/http/src/page/", import.meta.url);
// The scene `key` accepts the first key. The second one may only publish.
export const KEYS = { observer: "observer", publisher: "publisher" };
export const DEV_TOKEN = "developer";

const read = name => readFileSync(new URL(name, FOLDER), "utf8");
const hash = text => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

// Reads the files again for each request, so that a reload shows a change.
function page() {
  const code = read("../page.rs");
  const script = [...code.matchAll(/include_str!\("page\/(\w+\.js)"\)/g)].map(([, name]) => read(name)).join("");
  const [style, format] = [read("style.css"), /let policy = format!\(\s*"((?:[^"\\]|\\\s)*)"/.exec(code)[1]];
  const hashes = [hash(style), hash(script)];
  const policy = format.replace(/\\\s+/g, "").replace(/\{\}/g, () => hashes.shift());
  const html = read("index.html").replace("<style></style>", () => `<style>${style}</style>`)
    .replace("<script></script>", () => `<script>${script}</script>`);
  return { html, policy };
}

export class Failure extends Error {
  constructor(status, code, message, hint = "") {
    super(message);
    Object.assign(this, { status, code, hint });
  }
}

// Unknown names are errors, as in a node.
function only(names, values) {
  const unknown = Object.keys(values).find(name => !names.includes(name));
  if (unknown) throw new Failure(400, "bad_query", `unknown name: ${unknown}`);
  return Object.fromEntries(names.map(name => [name, values[name] ?? ""]));
}

async function body(request, names) {
  const { origin, host } = request.headers;
  if (origin && new URL(origin).host !== host) throw new Failure(403, "cross_origin", "of all web pages, only the status page can do this");
  if (request.headers["content-type"] !== "application/json") throw new Failure(415, "unsupported_media_type", "this path requires application/json");
  return only(names, JSON.parse((await request.toArray()).join("")));
}

function authenticate(scene, { authorization }) {
  if (scene !== "key") return;
  if (!authorization) throw new Failure(401, "unauthenticated", "this node requires a key", "pass a key");
  const key = authorization.replace("Bearer ", "");
  if (key === KEYS.publisher) throw new Failure(403, "forbidden", "the key does not allow this", "use a key with the observe right");
  if (key !== KEYS.observer) throw new Failure(401, "unauthenticated", "the node does not know this key", "list the keys: `waxwing key list`");
}

class Mock {
  // Open streams, and all requests that change something.
  streams = new Set();
  requests = [];
  started = Date.now();
  followed = 0;
  // The ids of retried jobs, and whether requests for jobs fail.
  retried = [];
  isDatabaseDown = false;
  // Whether all streams are silent, as if the node hung.
  isSilent = false;
  // For routes such as `GET status/jobs`: a function that receives the usual answer and the query or
  // body, and returns another answer. It may throw a `Failure`.
  changes = {};
  // The documents of each path.
  scenes = { ...SCENES, key: SCENES.well, single: SCENES.crowd };

  async answer(request, response) {
    const url = new URL(request.url, "http://127.0.0.1");
    const [, scene, ...path] = url.pathname.split("/");
    if (!(scene in this.scenes)) throw new Failure(404, "not_found", "this path does not exist");
    const json = async (usual, asked = Object.fromEntries(url.searchParams)) => {
      const document = await this.changes[route]?.(usual, asked) ?? usual;
      response.writeHead(200, { "content-type": "application/json", "cache-control": "no-store" }).end(JSON.stringify(document));
    };
    const values = names => only(names, Object.fromEntries(url.searchParams));
    const route = `${request.method} ${path.join("/")}`;
    if (route === "GET ") {
      const { html, policy } = page();
      response.writeHead(200, { "content-type": "text/html; charset=utf-8", "content-security-policy": policy, "referrer-policy": "no-referrer",
        "cache-control": "no-store", "x-content-type-options": "nosniff" }).end(html);
      return;
    }
    const isDeveloper = request.headers["waxwing-dev-token"] === DEV_TOKEN;
    if (!isDeveloper) authenticate(scene, request.headers);
    const document = isDeveloper && ofDeveloper(scene)[route === "GET status/dev" ? "directory" : path.at(-1)];
    if (document) await json(document);
    else if (isDeveloper && route === "POST v1/publish") {
      const [{ event }] = JSON.parse((await request.toArray()).join(""));
      if (event.startsWith("phx_")) throw new Failure(400, "event_reserved", `the event \`${event}\` belongs to the protocol`, "choose another name");
      // The only subscription is the follower of the page.
      await json({ results: [{ id: "m9", subscriptions: 1 }] });
    } else if (route === "GET status/cluster") {
      const { namespace } = values(["namespace"]);
      if (!/^[\w.-]*$/.test(namespace)) throw new Failure(400, "bad_namespace", "this is no name of a namespace");
      await this.stream(scene, request, response, json);
    } else if (route === "GET status/why") await json(answer(values(["about", "topic", "namespace"]), this.followed));
    else if (route === "POST status/follow") {
      this.requests.push({ route, ...await body(request, ["namespace", "topic"]) });
      this.followed = Date.now() + 300_000;
      await json({});
    } else if (route === "POST status/test") {
      this.requests.push({ route, namespace: request.headers["waxwing-namespace"], ...await body(request, ["topic"]) });
      await json({ id: "m0", receivers: 212, nodes: [{ name: "a", receivers: 140, took_ms: 0, has_subscribers: true },
        { name: "b", receivers: 72, took_ms: 1.2, has_subscribers: true }, { name: "c", receivers: 0, took_ms: null, has_subscribers: false }] });
    } else if (route === "POST status/disconnect") {
      this.requests.push({ route, ...await body(request, ["session"]) });
      await json({});
    } else if (route === "GET status/jobs") {
      values(["namespace"]);
      if (this.isDatabaseDown) throw new Failure(503, "database_down", "the database does not answer", "start PostgreSQL");
      await json(jobsOverview(this.retried));
    } else if (route === "GET status/jobs/search") {
      const { kind } = values(["namespace", "queue", "kind", "group", "status", "error", "cause", "since", "until", "before_id"]);
      await json({ jobs: jobsOverview(this.retried).failed_jobs.filter(job => !kind || job.kind === kind) });
    } else if (route === "POST status/jobs/change") {
      // Each request changes one job.
      const { filter } = await body(request, ["namespace", "action", "filter"]);
      const job = jobsOverview(this.retried).failed_jobs.find(({ id }) => filter.ids?.includes(id) ?? true);
      if (job) this.retried.push(job.id);
      await json({ count: job ? 1 : 0, locked: 0, rest: job ? filter : null }, filter);
    } else throw new Failure(404, "not_found", "this path does not exist");
  }

  async stream(scene, request, response, json) {
    const second = () => (Date.now() - this.started) / 1000;
    const document = isFirst => ({ ...this.scenes[scene](second()), past: isFirst && scene !== "namespace" ? past(this.scenes[scene], second()) : [] });
    if (scene === "single" || !request.headers.accept.includes("text/event-stream")) {
      await json(document(true));
      return;
    }
    response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" });
    this.streams.add(response);
    const send = isFirst => this.isSilent || response.write(`event: overview\ndata: ${JSON.stringify(document(isFirst))}\n\n`);
    send(true);
    const timer = setInterval(send, 1000, false);
    response.on("close", () => {
      clearInterval(timer);
      this.streams.delete(response);
    });
  }
}

export async function startMock(port = 0) {
  const mock = new Mock();
  mock.server = createServer((request, response) => {
    mock.answer(request, response).catch(({ status = 500, code = "internal", message, hint = "" }) => {
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ error: { code, message, hint } }));
    });
  }).listen(port, "127.0.0.1");
  await once(mock.server, "listening");
  mock.url = `http://127.0.0.1:${mock.server.address().port}/`;
  return mock;
}

if (resolve(process.argv[1] ?? "") === fileURLToPath(import.meta.url)) {
  const { url, scenes } = await startMock(Number(process.argv[2] ?? 0));
  for (const scene of Object.keys(scenes)) console.log(`${url}${scene}/`);
}

// Tests of haproxy itself: the configuration for users with nodes that fail, and the PROXY protocol.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, get } from "node:http";
import { join } from "node:path";
import { FRONTS, HOST, PORTS_PER_NODE, freePorts, startNodes, until } from "../nodes.mjs";
import { Cluster } from "./cluster.mjs";

const STREAM = { accept: "text/event-stream" };

/**
 * Returns the response when its head has arrived, or `undefined` if the connection ends before.
 * @param {string} url
 * @param {import("node:http").RequestOptions} [options]
 * @returns {Promise<import("node:http").IncomingMessage | undefined>}
 */
const open = (url, options) => new Promise(resolve => {
  get(url, { agent: false, ...options }, response => resolve(response.on("error", () => {}))).on("error", () => resolve(undefined));
});

/** A node that is ready. While `isDying` is set, it closes the connection of each other request. */
async function mockNode() {
  const server = createServer((request, response) => {
    if (node.isDying && request.url !== "/readyz") request.socket.destroy();
    else response.end();
  });
  await once(server.listen(0, HOST), "listening");
  const addresses = Object.fromEntries(FRONTS.map(front => [front, `${HOST}:${server.address().port}`]));
  const node = { ...addresses, isDying: false, kill: () => server.close() };
  return node;
}

/** @param {string} folder */
async function streamGetsNoErrorStatus(folder) {
  const cluster = new Cluster();
  cluster.nodes = await Promise.all([mockNode(), mockNode(), mockNode()]);
  try {
    cluster.startBalancer(await freePorts(PORTS_PER_NODE), folder);
    const status = async (/** @type {Record<string, string>} */ headers) =>
      (await open(`http://${cluster.web}/v1/events`, { headers }))?.resume().statusCode;
    await until("haproxy answers", () => status({}));
    cluster.nodes[0].isDying = true;
    for (const headers of [STREAM, STREAM, STREAM, {}, {}, {}]) assert.equal(await status(headers), 200);
    for (const node of cluster.nodes) node.isDying = true;
    assert.deepEqual([await status(STREAM), await status({})], [undefined, 502]);
  } finally {
    await cluster.stop();
  }
}

/**
 * @param {string} program
 * @param {string} folder
 */
async function proxyHeaderNamesClient(program, folder) {
  const ports = await freePorts(2 * PORTS_PER_NODE);
  const flags = ["--development", "--web-proxies", HOST, "--web-proxy-protocol"];
  const [node] = await startNodes({ program, folder, ports, names: ["proxied"], flagsOf: () => flags });
  // haproxy names a client of its own choice, because a host may have only one loopback address.
  const versions = ["send-proxy", "send-proxy-v2"].map((option, at) => ({ option, port: ports + PORTS_PER_NODE + at, client: `192.0.2.${at + 1}` }));
  const file = join(folder, "tcp.cfg");
  writeFileSync(file, versions.map(({ option, port, client }) => `listen ${option}
    bind ${HOST}:${port}
    timeout connect 5s
    timeout client 30s
    timeout server 30s
    tcp-request connection set-src ipv4(${client})
    server a ${node.web} ${option}\n`).join(""));
  const balancer = spawn("haproxy", ["-db", "-f", file], { stdio: "ignore" });
  try {
    for (const { option, port, client } of versions) {
      const url = `http://${HOST}:${port}`;
      const token = await until("haproxy answers", () => fetch(`${url}/demo/token?user=${option}`).then(it => it.text(), () => ""));
      const headers = { ...STREAM, "x-forwarded-for": "198.51.100.9" };
      const stream = await open(`${url}/v1/events?topic=news&access_token=${token}`, { headers });
      assert.equal(stream?.statusCode, 200);
      const about = await node.run("why", option, "--output", "json");
      assert.ok(about.includes(`"${client}:`), about);
    }
    assert.equal(await open(`http://${node.web}/healthz`), undefined);
    await until("the log names the setting", () => node.logEnd().includes("web.proxy_protocol"));
  } finally {
    balancer.kill("SIGKILL");
    await node.kill();
  }
}

/**
 * @param {import("./check.mjs").Tests} tests
 * @param {string} program
 * @param {string} parent
 */
export async function testHaproxy(tests, program, parent) {
  const folder = join(parent, "haproxy");
  mkdirSync(folder, { recursive: true });
  await tests.run("haproxy: an event stream gets no error status", () => streamGetsNoErrorStatus(folder));
  await tests.run("haproxy: the PROXY header names the client", () => proxyHeaderNamesClient(program, folder));
}

// The handler fails while clients send events.
import assert from "node:assert/strict";
import { sleep } from "../nodes.mjs";
import { Client, TEMPORARY, joinAll } from "./crowd.mjs";
import { Backend } from "./processes.mjs";

// Each client sends one event in this time.
const ROUND_MS = 4000;
const STEP_MS = 20;
const ANSWER_MS = 9000;
const RETURN_MS = 3000;
// Events that are sent this long before the handler fails can fail with it.
const BEFORE_MS = 1000;
// For timers and connections of a busy machine.
const TOLERANCE_MS = 300;

export async function testOutage(tests, { cluster, url, clients: count }) {
  const addresses = cluster.nodes.map(node => node.web);
  const clients = Array.from({ length: count }, (_, at) =>
    new Client([addresses[at % addresses.length]], `user${at}`, `room:${at % (count / 10)}`));
  let backend = await Backend.start(url);
  const pending = [];
  const results = [];
  let sent = 0;
  let timer;
  try {
    await tests.run(`${count} clients stay while the handler is killed and hangs`, async () => {
      await joinAll(clients);
      const start = performance.now();
      timer = setInterval(() => {
        for (; sent < ((performance.now() - start) * count) / ROUND_MS; sent += 1) {
          pending.push(clients[sent % count].push("chat", { text: "hello" }).then(it => results.push(it)));
        }
      }, STEP_MS);

      await sleep(ROUND_MS);
      const outages = [];
      const outage = async (name, fail, ms, end) => {
        const since = performance.now();
        await fail();
        await sleep(ms);
        await end();
        outages.push({ name, since, until: performance.now() });
        await sleep(RETURN_MS + ROUND_MS);
      };
      await outage("killed", () => backend.end(), 5000, async () => { backend = await Backend.start(url); });
      await outage("hanging", () => backend.signal("SIGSTOP"), 20_000, () => backend.signal("SIGCONT"));
      clearInterval(timer);
      await Promise.all(pending);

      const failed = results.filter(it => it.status !== "ok");
      const slowest = Math.max(...results.map(it => it.took));
      console.log(`  ${results.length} events, ${failed.length} temporary errors, the slowest reply after ${seconds(slowest)}`);
      for (const { name, since, until } of outages) {
        const end = until + RETURN_MS + ROUND_MS - BEFORE_MS;
        const late = failed.filter(it => it.start > until && it.start < end);
        const last = Math.max(until, ...late.map(it => it.start));
        console.log(`  ${name} for ${seconds(until - since)}; the last failed event was sent ${seconds(last - until)} after the return`);
      }
      const isDuring = it => outages.some(({ since, until }) => it.start > since - BEFORE_MS && it.start < until + RETURN_MS);
      assert.deepEqual(failed.filter(it => !isDuring(it)), [], "events fail although the handler works");
      assert.deepEqual(failed.filter(it => !TEMPORARY.includes(it.response.reason)), [], "other errors");
      assert.ok(slowest <= ANSWER_MS + TOLERANCE_MS, `a reply took ${seconds(slowest)}`);
      assert.equal(clients.filter(it => it.ends).length, 0, "clients were disconnected");
    }, 180);
  } finally {
    clearInterval(timer);
    clients.forEach(client => client.vanish());
    await backend.end();
  }
}

const seconds = ms => `${(ms / 1000).toFixed(1)} s`;

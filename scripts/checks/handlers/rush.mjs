// More clients join than the handler can answer in time.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { sleep, until } from "../nodes.mjs";
import { Client, TEMPORARY, connectAll } from "./crowd.mjs";
import { Backend } from "./processes.mjs";

const JOINS_MS = 2000;
const ALL_IN_S = 30;
const MEMORY_MB = 200;

export async function testRush(tests, { cluster, url, joins: count }) {
  const [node] = cluster.nodes;
  const clients = Array.from({ length: count }, (_, at) => new Client([node.web], `guest${at}`, `room:${at % 100}`));
  const rate = count / 10;
  const backend = await Backend.start(url, rate);
  const memory = () => memoryOf(node.process.pid);
  let timer;
  try {
    await tests.run(`${count} clients join at once, and the handler answers ${rate} a second`, async () => {
      await connectAll(clients);
      const before = memory();
      let most = before;
      timer = setInterval(() => { most = Math.max(most, memory()); }, 100);
      const start = performance.now();
      for (let joined = 0; joined < count; await sleep(10)) {
        for (; joined < Math.min(count, ((performance.now() - start) * count) / JOINS_MS); joined += 1) clients[joined].join();
      }
      await until(() => `${clients.filter(it => it.isJoined).length} of ${count} have joined`,
        () => clients.every(it => it.isJoined), ALL_IN_S);
      const took = (performance.now() - start) / 1000;
      const refusals = clients.flatMap(it => it.refusals);
      console.log(`  all have joined after ${took.toFixed(1)} s and ${refusals.length} refusals; the node used ${most - before} MB more`);
      assert.deepEqual(refusals.filter(reason => !TEMPORARY.includes(reason)), [], "other refusals");
      assert.ok(refusals.includes("busy"), "no client was refused");
      assert.equal(clients.filter(it => it.ends).length, 0, "clients were disconnected");
      assert.ok(took <= ALL_IN_S, "it took too long");
      assert.ok(most - before <= MEMORY_MB, "the node used too much memory");
    }, 120);
  } finally {
    clearInterval(timer);
    clients.forEach(client => client.vanish());
    await backend.end();
  }
}

// The memory of a process in MB. 0 if this system doesn't show it.
function memoryOf(pid) {
  try {
    const [, kb] = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
    return Math.round(kb / 1024);
  } catch {
    return 0;
  }
}

// A node is killed. Half of its clients return to other nodes.
import assert from "node:assert/strict";
import { sleep, until } from "../nodes.mjs";
import { Client, joinAll } from "./crowd.mjs";
import { Backend } from "./processes.mjs";

// The time that a lost client has to return.
const LINGER_MS = 5000;
const REPORT_MS = LINGER_MS + 5000;

export async function testDeath(tests, { cluster, url }) {
  const [killed, ...others] = cluster.nodes;
  const addresses = [killed, ...others].map(node => node.web);
  const clients = Array.from({ length: 200 }, (_, at) => new Client(addresses, `member${at}`, `room:${at % 20}`));
  const witnesses = others.map(node => new Client([node.web], `member-on-${node.name}`, "room:witnesses"));
  const backend = await Backend.start(url);
  try {
    await tests.run("a killed node causes one leave for each client that does not return", async () => {
      await joinAll([...clients, ...witnesses]);
      // A link sends the records of the joins before a later message, so the others then have them.
      const publish = `http://${killed.http}/v1/topics/room:witnesses/publish?confirm=cluster`;
      await until("the other nodes confirm a message", async () => {
        const answer = await (await fetch(publish, { method: "POST", body: "{}" })).json();
        return answer.subscriptions === witnesses.length && answer.unknown === 0;
      });
      const [returning, gone] = [clients.slice(100), clients.slice(0, 100)];
      const start = performance.now();
      gone.forEach(client => { client.isGone = true; });
      await killed.end("SIGKILL");
      // The handler also receives calls about the clients of earlier tests.
      const names = new Set(clients.map(it => it.user));
      const calls = kind => backend.calls.filter(it => it.type === kind && names.has(it.user));
      // The users whose clients have left, with the ids of the calls.
      const left = () => {
        const users = {};
        for (const { user, id } of calls("leave")) (users[user] ??= new Set()).add(id);
        return users;
      };
      await until("the others are back", () => returning.every(it => it.ends && it.isJoined), 15);
      await until(() => `${Object.keys(left()).length} of ${gone.length} clients have left`,
        () => gone.every(it => left()[it.user]), 30);
      const last = Math.max(...calls("leave").map(it => it.at)) - start;
      console.log(`  the last of ${gone.length} calls arrived ${(last / 1000).toFixed(1)} s after the death`);
      // A wrong or second call would arrive in this time.
      await sleep(REPORT_MS);
      assert.deepEqual(Object.keys(left()).sort(), gone.map(it => it.user).sort(), "other clients have left");
      assert.deepEqual(Object.entries(left()).filter(([, ids]) => ids.size > 1), [], "a client has left twice");
      assert.ok(last <= REPORT_MS, "the calls arrived too late");
      const again = calls("join").filter(it => it.at > start);
      assert.deepEqual(again.filter(it => !it.returns), [], "clients count as new");
    }, 90);
  } finally {
    [...clients, ...witnesses].forEach(client => client.vanish());
    await backend.end();
    await killed.end("SIGKILL");
    await cluster.restart(killed);
  }
}

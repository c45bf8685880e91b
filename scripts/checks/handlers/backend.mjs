// A handler that accepts everything, at a limited speed. It prints each call as a line of JSON.
//
//   backend.mjs PORT CALLS_PER_SECOND
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const [port, rate] = process.argv.slice(2).map(Number);
const say = line => process.stdout.write(`${JSON.stringify(line)}\n`);

// When the next call can be answered.
let next = 0;
async function respond(request, response) {
  const { id, type, user, returns } = await json(request);
  say({ id, type, user, returns });
  next = Math.max(next, performance.now()) + 1000 / rate;
  await sleep(next - performance.now());
  response.end();
}

createServer((request, response) => respond(request, response).catch(() => response.destroy()))
  .listen(port, "127.0.0.1", () => say("ready"));
process.stdin.resume().on("end", () => process.exit());

// Leads the walkers through rounds. Each round begins with a restart, during which they continue.
import { launchChromium } from "../../chromium.mjs";
import { Database } from "./database.mjs";
import { Servers } from "./servers.mjs";
import { Walker } from "./walker.mjs";

const ROUND_ACTIONS_MAX = 20;
// After this many actions of a round, a walker waits for the end of the restart.
const ACTIONS_IN_RESTART = 5;
// The balancer gives a page the first node that runs. So pages are on node 1, or else on node 2.
const RESTARTS = [
  { signal: "SIGKILL", groups: [["backend"]] },
  { signal: "SIGKILL", groups: [[1, 2, 3]] },
  { signal: "SIGTERM", groups: [[1], [2]] },
  { signal: "SIGTERM", groups: [["backend"]] },
  { signal: "SIGKILL", groups: [[1]] },
];

/**
 * Walks with each seed, and prints its result. Returns the number of seeds that have found a fault.
 * @param {import("../project.mjs").Project} project
 * @param {number[]} seeds
 * @param {number} actions
 */
export async function walk(project, seeds, actions) {
  const begin = performance.now();
  // The walker decides when to leave an error page.
  const browser = await launchChromium({ flags: ["--disable-auto-reload", "--disable-gpu"] });
  const servers = new Servers(project);
  const database = new Database(project.kind);
  const all = seeds.map((seed, number) => new Walker(seed, `walker${number}`, database));
  let walkers = all;
  const each = async step => {
    const faults = await Promise.all(walkers.map(walker => step(walker).catch(error => report(project, walker, actions, error))));
    walkers = walkers.filter((_, at) => !faults[at]);
  };
  try {
    await servers.start();
    await database.connect(servers.variables.DATABASE_URL);
    await each(walker => walker.begin(browser, project.url));
    const length = Math.min(ROUND_ACTIONS_MAX, Math.ceil(actions / RESTARTS.length));
    for (let round = 0; round * length < actions && walkers.length > 0; round++) {
      const restart = await beginRestart(servers, round, walkers);
      const count = Math.min(length, actions - round * length);
      await Promise.all([restart.ended, each(async walker => {
        try {
          for (let action = 1; action <= count; action++) {
            await walker.act();
            if (action >= Math.min(ACTIONS_IN_RESTART, count)) await walker.settle();
          }
        } finally {
          walker.onGesture();
        }
      })]);
    }
  } finally {
    await Promise.all([database.close(), browser.close()]);
    await servers.stop();
  }
  for (const { seed, errors } of walkers) console.log(`${project.kind}: seed ${seed}: passed ${actions} actions, of which ${errors} showed an error`);
  console.log(`${project.kind}: the walk took ${((performance.now() - begin) / 1000).toFixed(0)} s`);
  return all.length - walkers.length;
}

// In even rounds, the servers stop just after a gesture. In odd rounds, they are down before it.
async function beginRestart(servers, round, walkers) {
  const { signal, groups: [first, ...others] } = RESTARTS[round % RESTARTS.length];
  const gestures = walkers.map(walker => new Promise(resolve => { walker.onGesture = resolve; }));
  const stopped = (round % 2 ? Promise.resolve() : Promise.race(gestures)).then(() => servers.end(first, signal));
  const ended = Promise.all([stopped, ...gestures]).then(async () => {
    await servers.begin(first);
    for (const group of others) await servers.end(group, signal).then(() => servers.begin(group));
  });
  const name = `${signal} for ${[first, ...others].join(", then ")}, ${round % 2 ? "before" : "during"} the next action`;
  for (const walker of walkers) walker.expectRestart({ name, ended, hasBackend: first.includes("backend") });
  if (round % 2) await stopped;
  return { ended };
}

async function report({ kind, program, folder }, walker, actions, error) {
  const picture = `${folder}-${walker.seed}.png`;
  const lines = [
    `${kind}: seed ${walker.seed}: FAILED: ${error.message}`,
    ...walker.log.slice(-25),
    `the page: ${JSON.stringify(walker.view)}`,
    `its picture: ${await walker.page?.screenshot({ path: picture }).then(() => picture, () => "none")}`,
    `repeat: scripts/checks/web-clients/walk.mjs ${program} ${kind} --seeds ${walker.seed} --actions ${actions}`,
  ];
  console.log(lines.join("\n    "));
  await walker.end();
  return error;
}

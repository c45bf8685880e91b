// Starts Waxwing nodes on loopback, finds ports and programs, and waits, for all tests in JavaScript.
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { accessSync, closeSync, constants, openSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

export { sleep };
export const HOST = "127.0.0.1";
// The ports of a node, in the order of their numbers.
export const FRONTS = ["grpc", "peer", "http", "redis", "web"];
export const PORTS_PER_NODE = 10;
// The exit code of a script that could run none of its checks.
export const NOTHING_CHECKED = 77;

// Waits for the first true value of `condition`, which is returned.
export async function until(what, condition, seconds = 20) {
  for (const end = Date.now() + seconds * 1000; ; await sleep(20)) {
    const value = await condition();
    if (value) return value;
    if (Date.now() > end) throw new Error(`not within ${seconds} s: ${typeof what === "function" ? what() : what}`);
  }
}

async function isFree(port) {
  const server = createServer().listen({ port, host: HOST, exclusive: true });
  const socket = createSocket("udp4").bind(port, HOST);
  const results = await Promise.allSettled([once(server, "listening"), once(socket, "listening")]);
  server.close(() => {});
  socket.close();
  return results.every(result => result.status === "fulfilled");
}

// Blocks of ports. nodes.py uses lower ones, and systems use those from 32768 on for outgoing connections.
const [FIRST_PORT, BLOCKS, BLOCK] = [28000, 95, 50];

// Returns the first of `count` free ports in a row. The process listens on the last port of their block
// until it ends. So no other call gets them, not even before a node has started or while it restarts.
export async function freePorts(count) {
  if (count >= BLOCK) throw new Error(`a block has ${BLOCK - 1} ports, not ${count}`);
  for (let tries = 0; tries < BLOCKS; tries++) {
    const base = FIRST_PORT + ((process.pid + tries) % BLOCKS) * BLOCK;
    const lock = createServer(socket => socket.destroy()).listen({ port: base + BLOCK - 1, host: HOST, exclusive: true }).unref();
    if (!(await once(lock, "listening").catch(() => false))) continue;
    const free = await Promise.all(Array.from({ length: count }, (_, at) => isFree(base + at)));
    if (free.every(Boolean)) return base;
    lock.close();
  }
  throw new Error("there are not enough free ports in a row");
}

// Returns the path of a program in the PATH, or `undefined`.
export function findProgram(name) {
  return process.env.PATH.split(delimiter).map(folder => join(folder, name)).find(file => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

const environment = () => Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("WAXWING")));

// Runs a command of the product in a folder, and returns its output.
export async function run(program, args, folder) {
  const child = spawn(program, args, { cwd: folder, env: environment(), stdio: ["ignore", "pipe", "pipe"] });
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  if (child.exitCode !== 0) throw new Error(`waxwing ${args.join(" ")}: ${errors}`);
  return output;
}

// A node that ends with this process. It has an address for each of `FRONTS`, such as `node.web`.
class Node {
  constructor(ports, { program, name, folder, flags, access }) {
    Object.assign(this, { program, name, folder, flags, access, log: join(folder, `${name}.log`) });
    FRONTS.forEach((front, at) => { this[front] = `${HOST}:${ports + at}`; });
  }

  // Starts the node, and waits until it is ready.
  async start() {
    const listen = FRONTS.flatMap(front => [`--listen-${front}`, this[front]]);
    const args = ["start", "--name", this.name, "--exit-with-parent", ...listen, ...this.flags];
    const log = openSync(this.log, "a");
    this.process = spawn(this.program, args, { cwd: this.folder, env: environment(), stdio: ["pipe", log, log] });
    closeSync(log);
    await once(this.process, "spawn");
    const isReady = () => {
      if (!this.isRunning()) throw new Error(`node ${this.name} has ended:\n${this.logEnd()}`);
      return this.run("health", "--ready").then(() => true, () => false);
    };
    await until(() => `node ${this.name} is ready\n${this.logEnd()}`, isReady, 60);
  }

  isRunning() {
    return this.process?.exitCode === null && this.process.signalCode === null;
  }

  // Returns the output of a command that this node answers.
  run(...args) {
    return run(this.program, ["--node", this.grpc, ...this.access, ...args], this.folder);
  }

  async end(signal) {
    if (!this.isRunning()) return;
    const ended = once(this.process, "exit");
    this.process.kill(signal);
    await ended;
  }

  // Ends the node with a drain. Its clients move to the others.
  drain() {
    return this.end("SIGTERM");
  }

  kill() {
    return this.end("SIGKILL");
  }

  async restart() {
    await this.drain();
    await this.start();
  }

  logEnd() {
    return readFileSync(this.log, "utf8").slice(-2000);
  }
}

// Starts a cluster in `folder`, with a node for each name. `ports` is a result of `freePorts`.
// `flagsOf` returns the flags of a node. `access` has the flags that commands need for TLS and keys.
export async function startNodes({ program, folder, ports, names, flagsOf, access = [] }) {
  const nodes = names.map((name, at) => new Node(ports + at * PORTS_PER_NODE, { program, name, folder, flags: flagsOf(name), access }));
  const group = nodes.length > 1 ? ["--join", nodes.map(node => node.peer).join(","), "--expect", `${nodes.length}`] : [];
  for (const node of nodes) node.flags = [...group, ...node.flags];
  try {
    await Promise.all(nodes.map(node => node.start()));
  } catch (error) {
    await Promise.all(nodes.map(node => node.kill()));
    throw error;
  }
  return nodes;
}

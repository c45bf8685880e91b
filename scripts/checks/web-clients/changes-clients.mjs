// Supabase's clients behind one interface, for changes.mjs.
//
// `open(channel, { url, key, token, bindings, isEarly })` subscribes on a new connection, and
// returns `setAuth` and `close`. An early client subscribes before it has the token.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import WebSocket from "ws";

const path = name => fileURLToPath(new URL(name, import.meta.url));

export async function javascript(name) {
  const { createClient, postgresChangesFilter } = await import(name);
  const about = JSON.parse(readFileSync(path(`../node_modules/${name}/package.json`)));
  const open = async (channel, { url, key, token, bindings, isEarly }) => {
    let current = token;
    const options = { accessToken: async () => current, realtime: { transport: WebSocket } };
    const client = createClient(url, key, options);
    if (!isEarly) await client.realtime.setAuth();
    const own = client.channel(channel.name);
    bindings.forEach((binding, at) => {
      own.on("postgres_changes", binding, change => channel.onChange(at, change));
    });
    // If the node ends a channel, the payload is the error in old versions, and its cause in new.
    own.subscribe((status, error) => {
      channel.onStatus(status, `${error?.message} ${(error?.cause ?? error)?.reason}`);
    });
    const setAuth = next => {
      current = next;
      return client.realtime.setAuth(next);
    };
    return { setAuth, close: () => client.removeAllChannels() };
  };
  return { name: `${about.name} ${about.version}`, open, filterBuilder: postgresChangesFilter };
}

// The process of python_changes.py, which also has the database.
export class Python {
  name = "realtime for Python";
  // The frames that the client could not read.
  unread = [];
  #channels = new Map();
  #answers = [];

  constructor(program) {
    const env = { ...process.env, PYTHONPATH: path("..") };
    const stdio = ["pipe", "pipe", "inherit"];
    this.process = spawn(program, ["-B", path("python_changes.py")], { env, stdio });
    this.process.stdin.on("error", () => {});
    this.ended = once(this.process, "close");
    createInterface(this.process.stdout).on("line", line => this.#read(JSON.parse(line)));
  }

  #read(line) {
    const channel = this.#channels.get(line.channel);
    if (line.unread) {
      this.unread.push(line.unread);
    } else if (line.status) {
      channel.onStatus(line.status, line.error);
    } else if (line.data) {
      const { type, record = {}, old_record: old = {}, ...rest } = line.data;
      channel.onChange(line.binding, { ...rest, eventType: type, new: record, old });
    } else {
      this.#answers[line.number](line);
    }
  }

  async request(action, args = {}) {
    const number = this.#answers.length;
    const answer = new Promise(resolve => { this.#answers.push(resolve); });
    this.process.stdin.write(`${JSON.stringify([number, action, args])}\n`);
    const ended = this.ended.then(() => ({ failure: "the process has ended" }));
    const { result, failure } = await Promise.race([answer, ended]);
    if (failure) throw new Error(`python_changes.py: ${action}: ${failure}`);
    return result;
  }

  async open(channel, { url, key, token, bindings, isEarly }) {
    const { name } = channel;
    this.#channels.set(name, channel);
    await this.request("subscribe", { name, url, key, bindings, token: isEarly ? null : token });
    const setAuth = next => this.request("set_auth", { name, token: next });
    if (isEarly) await setAuth(token);
    return { setAuth, close: () => this.request("close", { name }) };
  }

  stop() {
    this.process.stdin.end();
    return this.ended;
  }
}

// Many clients in one process. Each has one connection and one channel. It connects and joins again
// after the same times as phoenix.js.
import { randomUUID } from "node:crypto";
import { sign } from "../../../examples/web/token.mjs";
import { until } from "../nodes.mjs";
import WebSocket from "ws";
import { ALL } from "./phoenix.mjs";

// The defaults of phoenix.js.
const TIMEOUT_MS = 10_000;
const HEARTBEAT_MS = 30_000;
const rejoinAfter = tries => [1000, 2000, 5000][tries] ?? 10_000;
const reconnectAfter = tries => [10, 50, 100, 150, 200, 250, 500, 1000, 2000][tries] ?? 5000;

// The reasons of temporary errors.
export const TEMPORARY = ["busy", "handler_down", "handler_no_answer"];

export class Client {
  isJoined = false;
  // The reasons of refused joins.
  refusals = [];
  // How often the connection or the channel has ended.
  ends = 0;
  #ref = 0;
  #replies = new Map();
  #tries = { connect: 0, join: 0 };

  // The client uses the next address after each lost connection.
  constructor(addresses, user, topic) {
    Object.assign(this, { addresses, user, topic, tab: randomUUID(), token: sign(user, ALL) });
  }

  connect() {
    const address = this.addresses[this.ends % this.addresses.length];
    const url = `ws://${address}/socket/websocket?vsn=2.0.0&tab=${this.tab}`;
    const socket = this.socket = new WebSocket(url, { perMessageDeflate: false });
    const heartbeat = setInterval(() => this.#send([null, this.#next(), "phoenix", "heartbeat", {}]), HEARTBEAT_MS);
    socket.on("open", () => {
      this.#tries = { connect: 0, join: 0 };
      if (this.wantsToJoin) this.join();
    });
    socket.on("message", text => this.#receive(JSON.parse(text)));
    socket.on("error", () => {}); // `close` follows.
    socket.on("close", () => {
      clearInterval(heartbeat);
      clearTimeout(this.timer);
      this.ends += 1;
      this.isJoined = false;
      for (const finish of [...this.#replies.values()]) finish("lost");
      if (!this.isGone) this.timer = setTimeout(() => this.connect(), reconnectAfter(this.#tries.connect++));
    });
  }

  // Ends the connection without `phx_leave`, and does not connect again.
  vanish() {
    this.isGone = true;
    clearTimeout(this.timer);
    this.socket.terminate();
  }

  async join() {
    this.wantsToJoin = true;
    const { status, response } = await this.push("phx_join", { access_token: this.token, watch: "none" });
    if (status === "lost") return; // The next connection joins again.
    if (status === "timeout") this.push("phx_leave", {});
    this.isJoined = status === "ok";
    if (this.isJoined) {
      this.#tries.join = 0;
    } else {
      this.refusals.push(response.reason ?? status);
      this.#joinLater();
    }
  }

  // Sends an event. Returns the reply, with the time that it took.
  push(event, payload) {
    const [ref, start] = [this.#next(), performance.now()];
    if (event === "phx_join") this.joinRef = ref;
    return new Promise(resolve => {
      const finish = (status, response = {}) => {
        clearTimeout(timer);
        this.#replies.delete(ref);
        resolve({ status, response, start, took: performance.now() - start });
      };
      const timer = setTimeout(finish, TIMEOUT_MS, "timeout");
      this.#replies.set(ref, finish);
      this.#send([this.joinRef, ref, this.topic, event, payload]);
    });
  }

  #next() {
    this.#ref += 1;
    return `${this.#ref}`;
  }

  #send(message) {
    if (this.socket.readyState === WebSocket.OPEN) this.socket.send(JSON.stringify(message));
  }

  #joinLater() {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.join(), rejoinAfter(this.#tries.join++));
  }

  #receive([joinRef, ref, , event, payload]) {
    if (event === "phx_reply") return this.#replies.get(ref)?.(payload.status, payload.response);
    if (joinRef !== this.joinRef || !["phx_error", "phx_close"].includes(event)) return;
    if (this.isJoined) this.ends += 1;
    this.isJoined = false;
    // `phx_close` ends the channel for good.
    if (event === "phx_error") this.#joinLater();
    else clearTimeout(this.timer);
  }
}

// Connects the clients, a hundred at a time.
export async function connectAll(clients) {
  for (let at = 0; at < clients.length; at += 100) {
    const some = clients.slice(at, at + 100);
    some.forEach(client => client.connect());
    await until("the clients are connected", () => some.every(it => it.socket.readyState === WebSocket.OPEN), 30);
  }
}

export async function joinAll(clients) {
  await connectAll(clients);
  clients.forEach(client => client.join());
  await until("the clients have joined", () => clients.every(it => it.isJoined), 30);
}

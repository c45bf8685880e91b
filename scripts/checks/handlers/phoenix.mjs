// phoenix.js, as pages use it.
import { randomUUID } from "node:crypto";
import { sign } from "../../../examples/web/token.mjs";
import { Socket } from "phoenix";
import WebSocket from "ws";

export const ALL = { publish: ["*"], subscribe: ["*"], presence: ["*"] };

// A page of this user. `web` is the address of the nodes for browsers.
export function openPage(web, user) {
  const socket = new Socket(`ws://${web}/socket`, { transport: WebSocket, params: { tab: randomUUID() } });
  socket.connect();
  const room = topic => {
    const channel = socket.channel(topic, () => ({ access_token: sign(user, ALL) }));
    channel.got = [];
    channel.onMessage = (event, payload) => {
      if (!/^(phx_|presence_|chan_reply)/.test(event)) channel.got.push([event, payload]);
      return payload;
    };
    return channel;
  };
  return { room, close: () => socket.disconnect() };
}

// The response to a push. An error has the members of the refusal.
export const result = push => new Promise((resolve, reject) => push
  .receive("ok", resolve)
  .receive("error", error => reject(Object.assign(new Error(`refused: ${JSON.stringify(error)}`), error)))
  .receive("timeout", () => reject(new Error("timeout"))));

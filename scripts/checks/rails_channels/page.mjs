// One page with Rails' own client: page.mjs ORIGIN COOKIE URL..
//
// Each line of the input is a command in JSON. Each line of the output is a frame, or "open" or "closed".
// A reconnect uses the next URL, as with a balancer.
import { createInterface } from "node:readline";
import WebSocket from "ws";

// The client needs these parts of a browser.
Object.assign(globalThis, { addEventListener() {}, removeEventListener() {} });
const { adapters, ConnectionMonitor, createConsumer } = (await import("@rails/actioncable")).default;

const [origin, cookie, ...urls] = process.argv.slice(2);
const consumer = createConsumer(() => urls[0]);
const { connection, subscriptions } = consumer;

// The client decides whether it reconnects, and the check decides when. The monitor would wait 6 to 12 seconds, and
// would take a pause of a busy machine for a dead socket.
ConnectionMonitor.staleThreshold = 3600;
adapters.WebSocket = class extends WebSocket {
  constructor(url, protocols) {
    super(url, protocols, { origin, headers: cookie ? { cookie } : {} });
    this.on("open", () => console.log('"open"'));
    this.on("message", frame => console.log(String(frame)));
    this.on("close", () => console.log('"closed"'));
  }
};

const channels = {};
const commands = {
  subscribe: (channel, params) => (channels[channel] = subscriptions.create({ channel, ...params })),
  // The client repeats a subscribe after 500 ms, so a slow server would reject it twice.
  subscribeOnce: (channel, params) => subscriptions.guarantor.forget(subscriptions.create({ channel, ...params })),
  perform: (channel, action, data) => channels[channel].perform(action, data),
  unsubscribe: channel => channels[channel].unsubscribe(),
  reconnect: () => urls.shift() && connection.monitor.isRunning() && connection.open(),
  disconnect: () => consumer.disconnect(),
};
consumer.connect();
for await (const line of createInterface(process.stdin)) {
  const [command, ...values] = JSON.parse(line);
  commands[command](...values);
}
process.exit();

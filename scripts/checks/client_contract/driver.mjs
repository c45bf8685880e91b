// The driver of the Node.js client; see driver.py. CLIENT_MODULE names another build of the client.
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

import { obey, print } from './commands.mjs';

const index = new URL(process.env.CLIENT_MODULE ?? '../../../clients/typescript/dist/esm/index.js', import.meta.url);
const { connect } = await import(index);
const { Client } = await import(new URL('node/client.js', index));
const onWarning = (text) => print('warning', text);
const hasFlush = 'flush' in Client.prototype;
const reports = hasFlush ? { onUnconfirmed: (count) => print('unconfirmed', count) } : {};
const client = await connect(process.argv[2], { linger: 30, timeout: Number(process.argv[3]), onWarning, ...reports });
const [open, loops] = [{}, {}];

async function report(topic, events, { pause, results } = {}) {
  for await (const { type, text, person } of events) {
    const word = text?.split('.', 1)[0];
    print(type, topic, word ?? person?.key ?? '');
    if (results && type === 'message') await client.publish(results, word);
    if (pause > 0) await sleep(pause);
  }
}

async function subscribe(topic, options, pause) {
  open[topic] = client.subscribe(topic, options);
  await open[topic].ready;
  loops[topic] = report(topic, open[topic], { pause });
}

const commands = {
  subscribe: (topic, since) => subscribe(topic, { since }),
  async open(handle, topic, since) {
    open[handle] = client.subscribe(topic, { since });
    await open[handle].ready;
  },
  async read(handle, results) {
    loops[handle] = report(handle, open[handle], { results });
  },
  position: async (handle, topic) => open[handle].position(topic),
  drop: async (handle) => open[handle].close(),
  async publish(topic, text, size, confirm, once) {
    const options = confirm === 'default' ? { once } : { confirm, once };
    const { repeated } = await client.publish(topic, text.padEnd(Number(size), '.'), options);
    return repeated ? 'repeated' : '';
  },
  async burst(topic, count, size) {
    for (let number = 0; number < Number(count); number += 1) await commands.publish(topic, `${number}`, size, 'none');
  },
  flush: () => client.flush(),
  async stream(topic, first, count) {
    for (let number = Number(first); number < Number(first) + Number(count); number += 1) {
      await commands.publish(topic, `${number}`, 0, 'none').catch(({ code }) => print('failed', topic, number, code));
      await nextTurn();
    }
  },
  async arrive(topic) {
    open[topic] = await client.join(topic, 'ann');
  },
  depart: (topic) => open[topic].leave(),
  who: (topic) => client.who(topic),
  async track(handle, topic, key, id) {
    open[handle] = await client.track(topic, key, undefined, { id });
  },
  update: (handle, meta) => open[handle].update(meta),
  end: (handle, linger) => open[handle].end(Number(linger)),
  async watch(topic) {
    const room = await client.join(topic);
    for (const { key } of room.people) print('joined', topic, key);
    loops[topic] = report(topic, room);
  },
  join: (group, topic, pause = 0) => subscribe(topic, { group }, Number(pause)),
  leave: (topic) => open[topic].drain().then(() => loops[topic]),
  async serve(topic, concurrency) {
    const echo = async ({ text }) => {
      print('request', topic, text);
      if (text.startsWith('wait:')) await sleep(Number(text.slice(5)));
      return text;
    };
    await client.serve(topic, echo, concurrency ? { concurrency: Number(concurrency) } : {});
  },
  request: async (topic, text, timeout) => (await client.request(topic, text, { timeout: Number(timeout) })).text,
  async lease(name, ttl, wait) {
    open[name] = await client.lease(name, { ttl: Number(ttl), wait: Number(wait) });
    open[name].signal.addEventListener('abort', () => print('lost', name));
    return open[name].fence;
  },
  release: (name) => open[name].release(),
  close: () => client.close(),
};

await obey(`+load +readers +who +order +tls +files ${hasFlush ? '+flush' : ''}`, commands);

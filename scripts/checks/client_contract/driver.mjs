// The driver of the Node.js client; see driver.py. CLIENT_MODULE names another build of the client.
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const { connect } = await import(process.env.CLIENT_MODULE ?? '../../../clients/typescript/dist/esm/index.js');
const onWarning = (text) => console.log('warning', text);
const client = await connect(process.argv[2], { linger: 30, timeout: Number(process.argv[3]), onWarning });
const [open, loops] = [{}, {}];

async function report(topic, events, pause = 0) {
  for await (const { type, text, person } of events) {
    console.log(type, topic, text?.split('.', 1)[0] ?? person?.key ?? '');
    if (pause > 0) await sleep(pause);
  }
}

async function subscribe(topic, options, pause) {
  open[topic] = client.subscribe(topic, options);
  await open[topic].ready;
  loops[topic] = report(topic, open[topic], pause);
}

const commands = {
  subscribe: (topic, since) => subscribe(topic, { since }),
  async publish(topic, text, size, confirm, once) {
    const { repeated } = await client.publish(topic, text.padEnd(Number(size), '.'), { confirm, once });
    return repeated ? 'repeated' : '';
  },
  async burst(topic, count, size) {
    for (let number = 0; number < Number(count); number += 1) await commands.publish(topic, `${number}`, size, 'none');
  },
  async track(handle, topic, key, id) {
    open[handle] = await client.track(topic, key, undefined, { id });
  },
  update: (handle, meta) => open[handle].update(meta),
  end: (handle, linger) => open[handle].end(Number(linger)),
  async watch(topic) {
    const room = await client.join(topic);
    for (const { key } of room.people) console.log('joined', topic, key);
    loops[topic] = report(topic, room);
  },
  join: (group, topic, pause = 0) => subscribe(topic, { group }, Number(pause)),
  leave: (topic) => open[topic].drain().then(() => loops[topic]),
  async serve(topic, concurrency = 64) {
    const echo = async ({ text }) => {
      console.log('request', topic, text);
      if (text.startsWith('wait:')) await sleep(Number(text.slice(5)));
      return text;
    };
    await client.serve(topic, echo, { concurrency: Number(concurrency) });
  },
  request: async (topic, text, timeout = 30) => (await client.request(topic, text, { timeout: Number(timeout) })).text,
  async lease(name, ttl, wait) {
    open[name] = await client.lease(name, { ttl: Number(ttl), wait: Number(wait) });
    open[name].signal.addEventListener('abort', () => console.log('lost', name));
    return open[name].fence;
  },
  release: (name) => open[name].release(),
  close: () => client.close(),
};

console.log('ready');
for await (const line of createInterface({ input: process.stdin })) {
  const [id, verb, ...words] = line.split(' ');
  commands[verb](...words).then(
    (value) => console.log(id, 'ok', String(value ?? '')),
    (error) => console.log(id, 'error', error.code ?? error),
  );
}
process.exit();

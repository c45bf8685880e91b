// An application in Node.js. `measurements/clients.py` describes its arguments and its output.
const [system, port, mode] = process.argv.slice(2);
const payload = Buffer.alloc(128, 'x');
const topics = Array.from({ length: 1000 }, (_, number) => `user:${number}`);
let counted = 0;

function count(data) {
  if (data.length !== payload.length) throw new Error('a message has changed');
  counted += 1;
  if (counted % topics.length === 0) console.log();
}

async function read(messages) {
  for await (const { data } of messages) count(data);
}

const systems = {
  async waxwing() {
    const client = await (await import(process.env.CLIENT)).connect(`127.0.0.1:${port}`);
    return {
      publish: (topic) => client.publish(topic, payload),
      async pipeline() {
        for (const topic of topics.slice(1)) await client.publish(topic, payload, { confirm: 'none' });
        await client.publish(topics[0], payload);
      },
      subscribe(topic) {
        const subscription = client.subscribe(topic);
        void read(subscription);
        return subscription.ready;
      },
    };
  },
  async redis() {
    const { Redis } = await import('ioredis');
    const client = new Redis({ host: '127.0.0.1', port, enableAutoPipelining: mode === 'publish-64' });
    const listeners = new Map();
    client.on('messageBuffer', (topic, data) => listeners.get(topic.toString())(data));
    await client.ping();
    return {
      publish: (topic) => client.publish(topic, payload),
      pipeline: () => topics.reduce((commands, topic) => commands.publish(topic, payload), client.pipeline()).exec(),
      subscribe(topic) {
        listeners.set(topic, count);
        return client.subscribe(topic);
      },
    };
  },
  async nats() {
    const client = await (await import('nats')).connect({ servers: `127.0.0.1:${port}` });
    return {
      publish(topic) {
        client.publish(topic, payload);
        return client.flush();
      },
      pipeline() {
        for (const topic of topics) client.publish(topic, payload);
        return client.flush();
      },
      subscribe(topic) {
        void read(client.subscribe(topic));
        return client.flush();
      },
    };
  },
};

const client = await systems[system]();

async function send() {
  for (let number = 0; ; number += 1) {
    await client.publish(topics[number % topics.length]);
    count(payload);
  }
}

if (mode.startsWith('receive')) for (const topic of topics) await client.subscribe(topic);
else await client.publish('start');
console.log();
while (mode === 'pipeline') {
  await client.pipeline();
  console.log();
}
await Promise.all(Array.from({ length: { publish: 1, 'publish-64': 64 }[mode] ?? 0 }, send));

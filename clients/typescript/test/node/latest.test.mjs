// Tests that each subscription of one client begins with the latest value.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connect } from 'waxwing-client';
import { startApp } from '../nodes.mjs';

const FILE = `
[[app]]
name = "plant"
rule = [{ pattern = "pump:*", latest = true }, { pattern = "log:*", latest = true, history = "100 5m" }]
`;

let cluster;
before(async () => {
  cluster = await startApp(FILE);
});
after(() => cluster?.stop());

async function read(events) {
  const texts = [];
  for await (const { type, text } of events) if (texts.push(text ?? type) && text === 'end') return texts;
}

for (const [name, prepare] of Object.entries({
  second: (client, topic) => client.subscribe(topic).ready,
  simultaneous: (client, topic) => void client.subscribe(topic),
  repeated: (client, topic) => client.subscribe(topic)[Symbol.asyncIterator]().next().then(() => client.router.closeAll()),
  covered: (client, topic) => client.subscribe([], { patterns: [`${topic}*`] }).ready,
})) {
  test(`${name} subscription receives the value once`, { timeout: 60_000 }, async (t) => {
    const client = await connect({ app: cluster.variable });
    t.after(() => client.close());
    for (const topic of [`pump:${name}`, `log:${name}`]) {
      for (const text of ['old', 'value']) await client.publish(topic, text);
      await prepare(client, topic);
      const events = client.subscribe(topic);
      await events.ready;
      for (const text of ['next', 'end']) await client.publish(topic, text);
      assert.deepEqual(await read(events), ['value', 'next', 'end']);
    }
  });
}

test('second room without a value begins empty', { timeout: 60_000 }, async (t) => {
  const client = await connect({ app: cluster.variable });
  t.after(() => client.close());
  await client.join('pump:none');
  const room = await client.join('pump:none');
  await room.publish('end');
  assert.deepEqual(await read(room), ['end']);
});

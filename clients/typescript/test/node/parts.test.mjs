// Tests the parts of the client that need no node.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { checkAddresses } from '../../dist/esm/node/addresses.js';
import { Duplicates } from '../../dist/esm/node/duplicates.js';
import { matches } from '../../dist/esm/glob.js';
import { positionBefore, Positions } from '../../dist/esm/node/positions.js';
import { EventQueue } from '../../dist/esm/node/queue.js';
import { Roster } from '../../dist/esm/node/roster.js';
import { Subscription } from '../../dist/esm/node/subscription.js';

const id = (start, number) => start.repeat(18) + String(number).padStart(8, '0');

test('protocol definitions are current', () => {
  const written = execFileSync(process.execPath, ['scripts/proto.mjs', '--print'], { encoding: 'utf8' });
  assert.equal(readFileSync('src/node/proto.ts', 'utf8'), written, 'run: npm run proto');
});

test('ambiguous addresses are refused', () => {
  for (const [address, hint] of [
    ['24000', /write 127.0.0.1:24000/],
    [':7400', /write 127.0.0.1:7400/],
    ['1.2:7400', /it means the IPv4 address 1.0.0.2/],
    ['http://127.0.0.1:7400', /without http:\/\//],
    ['localhost', /write host:port/],
    ['', /write host:port/],
  ]) {
    assert.throws(() => checkAddresses([address]), hint, address);
  }
  const valid = ['127.0.0.1:7400', 'app_waxwing_1:7400', '[::1]:7400', 'a.example.com:80'];
  assert.deepEqual(checkAddresses([...valid, ' 127.0.0.1:7400']), valid);
});

test('patterns match as on the nodes', () => {
  for (const [pattern, topic, expected] of [
    ['*', 'anything', true],
    ['*', '', false],
    ['room:*', 'room:', true],
    ['room:*', 'room', false],
    ['h?llo', 'hllo', false],
    ['h[ae]llo', 'hallo', true],
    ['h[^e]llo', 'hello', false],
    ['h[c-a]llo', 'hbllo', true],
    ['a\\*b', 'axb', false],
    ['[\\]]', ']', true],
    ['a*b*c', 'a-b-b-c', true],
    ['a*b*c', 'a-c-b', false],
    ['[', '[', false],
    ['[a', 'a', true],
    ['a\\', 'a\\', true],
    ['caf?', 'café', false], // the last letter has two bytes
    ['caf*', 'café', true],
  ]) {
    assert.equal(matches(pattern, topic), expected, `${pattern} on ${topic}`);
  }
  assert.ok(!matches(`${'a*'.repeat(200)}b`, 'a'.repeat(5000)), 'the time is limited');
});

test('position follows messages and never falls', () => {
  const positions = new Positions();
  assert.ok(positions.receive('t', id('A', 1)));
  assert.equal(positions.get('t'), '', 'a topic without history has no position');
  positions.set('t', id('A', 5));
  for (const [message, isNew, position] of [
    [id('A', 7), true, id('A', 7)],
    [id('A', 6), false, id('A', 7)],
    [id('B', 2), true, `${id('A', 7)}.${id('B', 2)}`],
  ]) {
    assert.equal(positions.receive('t', message), isNew);
    assert.equal(positions.get('t'), position);
  }
  positions.set('t', `${id('C', 1)}.${id('B', 1)}`);
  assert.equal(positions.get('t'), `${id('C', 1)}.${id('B', 2)}`);
});

test('repeated messages are recognised, also after many topics', () => {
  const duplicates = new Duplicates();
  assert.ok(duplicates.isNew('t', 'a', id('A', 2)));
  assert.ok(!duplicates.isNew('t', 'a', id('A', 2)));
  assert.ok(!duplicates.isNew('t', 'a', id('A', 1)));
  assert.ok(duplicates.isNew('t', 'b', id('A', 1)), 'another node');
  assert.ok(duplicates.isNew('u', 'a', id('A', 1)), 'another topic');
  for (let topic = 0; topic < 40_000; topic += 1) duplicates.isNew(`t${topic}`, 'a', id('A', 1));
  assert.ok(!duplicates.isNew('t', 'a', id('A', 2)));
  duplicates.forget('t');
  assert.ok(duplicates.isNew('t', 'a', id('A', 2)), 'a new subscription');
});

test('position before messages has the previous number', () => {
  const after = `${id('A', 7)}.${id('B', 1)}`;
  for (const [ids, expected] of [
    [[id('A', 5), id('A', 7)], `${id('A', 4)}.${id('B', 1)}`],
    [[id('B', 1), id('A', 7)], `${id('A', 6)}.${id('B', 0)}`],
    [[id('A', 100)], `${'A'.repeat(18)}000000ZZ.${id('B', 1)}`],
    [[], after],
  ]) {
    assert.equal(positionBefore(ids, after), expected);
  }
});

test('full queue drops events and reports them in their place', async () => {
  const queue = new EventQueue();
  for (let at = 0; at < 10_003; at += 1) queue.push(at, at % 2 ? 'odd' : 'even');
  for (let at = 0; at < 5000; at += 1) assert.equal(await queue.next(), at);
  queue.push('dropped, too');
  for (let at = 5000; at < 10_000; at += 1) assert.equal(await queue.next(), at);
  const { missing } = await queue.next();
  assert.deepEqual(
    [...missing],
    [
      ['even', 2],
      ['odd', 1],
      ['', 1],
    ],
  );
  queue.push('large', 't', 70 << 20);
  queue.push('small', 't', 1);
  queue.close();
  assert.equal(await queue.next(), 'large');
  assert.deepEqual([...(await queue.next()).missing], [['t', 1]]);
  assert.equal(await queue.next(), undefined);
});

test('slow reader misses nothing in topics with history', async () => {
  const message = (number) => ({ type: 'message', topic: 't', id: id('A', number) });
  const sent = Array.from({ length: 10_010 }, (_, at) => message(at + 1));
  const source = {
    confirm: async () => {},
    release: () => {},
    readHistory: async (_, since) => {
      subscription.mark('t', sent.at(-1).id); // a node can send it at any time
      const messages = sent.filter((it) => it.id > since).slice(0, 7);
      const position = messages.at(-1)?.id ?? since;
      return { messages, position, more: position < sent.at(-1).id, lost: '' };
    },
  };
  const subscription = new Subscription(['t'], [], '', source);
  subscription.mark('t', id('A', 0));
  sent.forEach((it) => subscription.push(it, 't', 1));
  subscription.close();
  const received = [];
  for await (const event of subscription) {
    received.push(event.id);
    assert.equal(subscription.position('t'), event.id);
  }
  assert.deepEqual(
    received,
    sent.map((it) => it.id),
  );
});

test('late history causes a gap if since is relative', async () => {
  const message = (number) => ({ type: 'message', topic: 't', id: id('A', number) });
  for (const [since, expected] of [['1', 'gap'], ['5m', 'gap'], [id('A', 1), 'message']]) {
    let answer;
    const page = new Promise((resolve) => (answer = resolve));
    const source = { timeout: 0, confirm: async () => {}, release: () => {}, readHistory: () => page };
    const subscription = new Subscription(['t'], [], since, source);
    await subscription.ready;
    [1, 2].forEach((number) => subscription.push(message(number), 't', 1));
    answer({ messages: [message(2)], position: id('A', 2), more: false, lost: '' });
    assert.equal((await subscription[Symbol.asyncIterator]().next()).value.type, expected);
  }
});

test('roster follows any sequence of lists', () => {
  const random = randomNumbers(1);
  const roster = new Roster('t');
  let now = new Map();
  for (let step = 0; step < 300; step += 1) {
    const next = new Map();
    for (let left = random(8); left > 0; left -= 1) next.set(`${random(4)} ${random(3)}`, `${random(3)}`);
    const events = roster.apply(step > 0 && random(2) ? change(now, next) : snapshot(next, step));
    assert.deepEqual(events.map(({ type, person }) => `${type} ${person.key}`).sort(), difference(now, next));
    assert.deepEqual(listOf(roster.people()), [...next.keys()].sort());
    now = next;
  }
  assert.deepEqual(roster.apply({ ...snapshot(new Map([['x 1', '1']]), 'cut off'), more: true }), []);
  const [only] = roster.apply(snapshot(new Map([...now, ['y 1', '1']]), 'new'));
  assert.equal(only.person.key, 'y', 'the part of another snapshot has no effect');
});

/** Returns the same numbers for the same seed. */
function randomNumbers(seed) {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

function entry([name, ref]) {
  const [key, presence] = name.split(' ');
  return { key, id: presence, ref, meta: Buffer.alloc(0), node: 'a', since: null };
}

function snapshot(list, version) {
  return {
    snapshot: true,
    more: false,
    version: `${version}`,
    joins: [...list].map(entry),
    updates: [],
    leaves: [],
  };
}

function change(before, after) {
  const added = [...after].filter(([name]) => !before.has(name)).map(entry);
  const updates = [...after].filter(([name, ref]) => before.has(name) && before.get(name) !== ref).map(entry);
  const leaves = [...before].filter(([name]) => !after.has(name)).map(entry);
  return { snapshot: false, more: false, version: '', joins: added, updates, leaves };
}

function difference(before, after) {
  const of = (list, key) => JSON.stringify([...list].filter(([name]) => name.startsWith(`${key} `)).sort());
  return ['0', '1', '2', '3']
    .filter((key) => of(before, key) !== of(after, key))
    .map(
      (key) => `${of(before, key) === '[]' ? 'joined' : of(after, key) === '[]' ? 'left' : 'changed'} ${key}`,
    )
    .sort();
}

function listOf(people) {
  return people.flatMap(({ key, presences }) => presences.map((presence) => `${key} ${presence.id}`)).sort();
}

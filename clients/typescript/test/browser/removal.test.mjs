// What a page does when the backend removes its user.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { sign } from '../../../../examples/web/token.mjs';
import { startCluster, until } from '../nodes.mjs';
import { enter, page, publish } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

const newToken = (user) => sign(user, { subscribe: ['*'], iat: Math.floor(Date.now() / 1000) });

async function remove(user, topic) {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ user, topic }) };
  await until('the removal is stored', async () => (await fetch(`${cluster.http[0]}/v1/remove`, request)).ok);
}

/** A page whose backend gives it a token, and then what `later` returns. `calls` counts all of them. */
function pageOf(context, later = (user) => newToken(user)) {
  const user = randomUUID();
  const first = newToken(user);
  const client = page(cluster.web[0], user, { token: () => (client.calls++ === 0 ? first : later(user, first)) });
  context.after(() => client.close());
  return Object.assign(client, { user, calls: 0 });
}

test('removal', { concurrency: true }, (parent) => Promise.all([
  parent.test('from one topic ends only its rooms', async (context) => {
    const ann = pageOf(context);
    const [first, second, other] = await Promise.all(['room:1', 'room:1', 'room:2'].map((topic) => enter(ann, topic)));
    await remove(ann.user, 'room:1');
    await until('the rooms have ended', () => first.state === 'left' && second.state === 'left' && other.state === 'joined');
    assert.deepEqual([first.error.code, ann.problems.map(({ code }) => code), ann.calls], ['removed', ['removed'], 1]);
    await assert.rejects(first.send('chat'), { code: 'closed', message: /removed/ });
    await publish(cluster, 'room:2', 'hello');
    await until('the other room continues', () => other.seen.messages.length === 1);
    await enter(ann, 'room:1');
  }),
  parent.test('before the join costs one new token', async (context) => {
    const ann = pageOf(context);
    await enter(ann, 'room:3');
    await remove(ann.user, 'room:4');
    await enter(ann, 'room:4');
    assert.deepEqual([ann.problems, ann.calls], [[], 2]);
  }),
  ...Object.entries({
    'a new token': [undefined, 'joined', []],
    'the same token': [(_, first) => first, 'left', ['removed']],
    'no token': [() => new Response('', { status: 403 }), 'left', ['removed']],
  }).map(([name, [later, state, codes]]) => parent.test(`from all topics, and then ${name}`, async (context) => {
    const ann = pageOf(context, later);
    const room = await enter(ann, 'room:5');
    await remove(ann.user);
    await until(`the room is ${state}`, () => room.seen.states.length === 3);
    assert.deepEqual([room.state, ann.problems.map(({ code }) => code), ann.calls], [state, codes, 2]);
    if (state === 'left') assert.equal(room.error.response.removed, true);
  })),
]));

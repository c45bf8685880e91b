// Tests the query of events, `patch` with `merge`, `navigate` and `track`, without nodes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { html, live, refuse } from 'waxwing-client';
import { answerOf } from './calls.mjs';

let action;
const tickets = live('tickets', {
  state: { ticket: '' },
  url: ({ state, query }) => void (state.ticket = query.get('ticket') ?? ''),
  events: { run: (event) => action(event) },
  track: ({ team }, { ticket }) => (ticket ? `${team}:${ticket}` : null),
  topics: async (_, __, { user }) => [`user:${user}`],
  render: ({ people, peopleCount }) => html`${people.length} ${peopleCount}`,
});

const open = (query) => tickets.test('ann', { team: 'a' }, { query });
const run = (page, act) => ((action = act), page.send('run'));
const merge = { merge: true };

test('event receives the present query', async () => {
  const page = await open('a=1&a=2');
  const seen = async () => (await run(page, ({ query, reply }) => reply({ query: String(query) }))).response.query;
  assert.equal(await seen(), 'a=1&a=2');
  await page.patch('?b=1');
  assert.equal(await seen(), 'b=1');
  const ofOlderNode = await answerOf({ type: 'live_event', name: 'tickets', event: 'run' }, tickets);
  assert.equal(ofOlderNode.response.query, '');
});

test('merge changes only the given names', async () => {
  for (const [patches, url, changes] of [
    [[[{ q: 'x', page: null }, merge]], '?q=x&ticket=7', { q: ['x'], page: [] }],
    [[[{ q: '', tag: [1, 2], page: [] }, merge]], '?q=&ticket=7&tag=1&tag=2', { q: [''], tag: ['1', '2'], page: [] }],
    [[[{ q: null }, merge], ['page=3', merge]], '?page=3&ticket=7', { q: [], page: ['3'] }],
    [[[{ a: 1 }], [{ b: 2 }, merge]], '?a=1&b=2'],
    [[[{ b: 2 }, merge], [{ a: 1 }]], '?a=1'],
    [[[{ merge: true }]], '?merge=true'],
  ]) {
    const page = await open('q=a&page=2&ticket=7');
    const answer = await run(page, ({ patch }) => patches.forEach((it) => patch(...it)));
    const effects = changes ? [{ type: 'push', event: 'waxwing:merge', payload: { query: changes } }] : [];
    assert.deepEqual([answer.url, answer.effects ?? [], `?${page.query}`], [url, effects, url]);
    assert.equal(page.state.ticket, changes ? '7' : '');
  }
});

test('merge takes linear time for a long query', async () => {
  const query = Array.from({ length: 30_000 }, (_, at) => `n${at}=`).join('&');
  const page = await open(query);
  const start = process.cpuUsage();
  const { url } = await run(page, ({ patch }) => patch({ q: 'x' }, merge));
  assert.ok(process.cpuUsage(start).user < 2_000_000, 'it needs less than 2 s of CPU time');
  assert.equal(url, `?${query}&q=x`);
});

test('navigate leaves a part that is gone', async () => {
  const part = live('deleted', {
    state: { isGone: false },
    events: { run: (event) => ((event.state.isGone = true), action(event)) },
    render: ({ state }) => (state.isGone ? refuse('not_found') : 'here'),
  });
  const page = await part.test('ann');
  await assert.rejects(run(page, () => {}), { code: 'not_found' });
  const { render } = await run(page, ({ navigate }) => navigate('/tickets'));
  assert.deepEqual([render, page.navigations], [false, ['/tickets']]);
});

test('refused first HTML has the status for Express', async () => {
  const part = live('refusing', { url: ({ query }) => refuse(query.get('why')), render: () => '' });
  for (const [why, status] of [['forbidden', 403], ['not_found', 404], ['bad_status', 400]]) {
    await assert.rejects(part.test('ann', {}, { query: { why } }), { status });
  }
});

test('navigate stays on the site, and renders', async () => {
  const page = await open('');
  const answer = await run(page, ({ navigate }) => [navigate('?a'), navigate('/tickets/7', { replace: true })]);
  assert.deepEqual(answer.effects, [{ type: 'push', event: 'waxwing:navigate', payload: { to: '/tickets/7', replace: true } }]);
  assert.deepEqual([answer.html, page.navigations, page.replaced], ['0 0', ['/tickets/7'], true]);
  await run(page, ({ navigate, redirect }) => [navigate('/a'), redirect('/b')]);
  assert.equal(page.navigations.length, 1);
  for (const to of ['//a.invalid', '/\\a.invalid', '/\t/a.invalid', 'https://a.invalid/', 'javascript:1', '', undefined]) {
    await assert.rejects(run(page, ({ navigate }) => navigate(to)), /can't navigate.*call redirect/);
  }
});

test('track follows the state, without the old people', async () => {
  const page = await open('ticket=1');
  page.people = [{ key: 'bob' }];
  assert.deepEqual(await page.render(), { html: '1 1', topics: ['user:ann'], track: 'a:1' });
  await page.patch('ticket=2');
  assert.deepEqual([page.html, page.track], ['0 0', 'a:2']);
  assert.equal((await page.patch('')).track, null);
  const call = { type: 'live_render', name: 'tickets', state: { ticket: '1' }, people: [{ key: 'bob' }], people_count: 1 };
  assert.equal((await answerOf(call, tickets)).html, '1 1', 'an older node names no topic');
  assert.ok(!('track' in (await (await live('plain', { render: () => '' }).test()).render())));
});

// Tests what parts tell the script about forms, notices, addresses and timers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { html, live, liveScript } from 'waxwing-client';
import { answerOf } from './calls.mjs';

const GO = { type: 'live_event', name: 'a', event: 'go', state: { n: 0 } };
const partOf = (go, render = () => 'text') => live('a', { state: { n: 0 }, events: { go }, render });
const contentOf = (part) => /^<[^>]*>(.*)<\/\w+>$/s.exec(String(part))[1];

test('actions become effects for the script', async () => {
  const rows = [
    [(it) => [it.keepForm(), it.keepForm()], 'keep', {}],
    [(it) => it.resetForm(), 'reset', { form: null }],
    [(it) => it.resetForm('b'), 'reset', { form: 'b' }],
    [(it) => it.closeDialog('b'), 'close', { id: 'b' }],
    [(it) => [it.flash('<b>'), it.redirect('/')], 'flash', { text: '<b>', kind: 'info' }],
  ];
  for (const [go, name, payload] of rows) {
    const { effects } = await answerOf(GO, partOf(go));
    assert.deepEqual(effects, [{ type: 'push', event: `waxwing:${name}`, payload }]);
  }
});

test('render receives changes and kept submits', async () => {
  const go = ({ payload, keepForm }) => payload.keep && keepForm();
  const page = await partOf(go, ({ form }) => html`${form.get('text')?.length}`).test();
  const form = { text: 'я'.repeat(500_000) };
  const rows = [
    [() => page.change('go', form), '500000', true],
    [() => page.render(), '', false],
    [() => page.submit('go', form, { keep: true }), '500000', true],
    [() => page.submit('go', form), '', false],
  ];
  for (const [send, ...expected] of rows) assert.deepEqual([(await send()).html, page.kept], expected);
  const copying = await partOf(go, (context) => JSON.stringify({ ...context })).test();
  assert.equal((await copying.change('go', form)).effects, undefined);
});

test('used has the touched fields with any script', async () => {
  const page = await partOf(({ used, reply }) => reply({ used })).test();
  for (const [options, used] of [[{ unused: ['b'] }, ['a']], [{ used: ['box'] }, ['box']]]) {
    assert.deepEqual((await page.change('go', { a: [1, 2], b: '' }, options)).response, { used });
  }
});

test('first HTML keeps fields out of the address', async () => {
  // The star marks the place of the method.
  const rows = [
    '<form phx-submit="a"*></form><FORM\nphx-submit=b*>',
    `<form title="a > method=b" data-method='c' phx-submit="a"*>`,
    '<form phx-submit="a" METHOD=post><form title="a phx-submit=b"><form-x phx-submit="a">',
    `<i title="<form phx-submit='a'>"><textarea><form phx-submit="a"></textarea>`,
    `<script>"<form phx-submit='a'>"</script><!-- <a it's --><form phx-submit='a'*>`,
  ];
  for (const row of rows) {
    const part = partOf(() => {}, () => row.replaceAll('*', ''));
    assert.equal(contentOf(await part()), row.replaceAll('*', ' method="dialog"'));
    assert.doesNotMatch((await answerOf(GO, part)).html, /dialog/);
  }
});

test('part chooses its element, and script its nonce', async () => {
  const row = live('row', { element: 'tr', render: () => '<td>1</td>' });
  assert.match(String(await row()), /^<tr id="row-[^>]+><td>1<\/td><\/tr>$/);
  assert.match(String(liveScript({ nonce: 'a"b' })), /live\.js" nonce="a&quot;b"><\/script>$/);
});

test('CSRF token reaches no node or shared render', async (t) => {
  const warnings = t.mock.method(console, 'warn', () => {}).mock;
  const render = ({ csrfToken }) => csrfToken;
  for (const [shared, content] of [[false, 'secret'], [true, 'waxwing-csrf']]) {
    const part = live('a', { shared, render });
    const first = String(await part('ann', {}, { csrfToken: 'secret' }));
    assert.ok(first.endsWith(` data-waxwing-csrf="secret">${content}</div>`), first);
    assert.doesNotMatch(Buffer.from(first.split('.')[1], 'base64url').toString(), /secret/);
    assert.equal((await answerOf({ type: 'live_render', name: 'a' }, part)).html, 'waxwing-csrf');
  }
  assert.equal(warnings.callCount(), 0);
  await live('a', { render })('ann', { myCsrf: 'secret' });
  assert.match(warnings.calls.map((it) => it.arguments).join(), /arg 'myCsrf'.*renders csrfToken/);
});

test('last patch decides whether it replaces the entry', async () => {
  const page = await partOf(({ patch, payload }) => {
    patch({}, { replace: true });
    patch({ replace: true }, payload);
  }).test();
  for (const replace of [true, false]) {
    assert.equal((await page.send('go', { replace })).url, '?replace=true');
    assert.equal(page.replaced, replace);
  }
});

test('skipped render needs permission and no change', async () => {
  const rows = [
    [() => {}, true, [false, undefined]],
    [() => {}, undefined, [undefined, 'text']],
    [({ state }) => (state.n = 1), true, [undefined, 'text']],
    [({ patch }) => patch({}), true, [undefined, 'text']],
  ];
  for (const [go, may_skip_render, expected] of rows) {
    const answer = await answerOf({ ...GO, may_skip_render }, partOf((it) => [it.skipRender(), go(it)]));
    assert.deepEqual([answer.render, answer.html], expected);
  }
});

test('only events in development show their exception', async (t) => {
  const errors = t.mock.method(console, 'error', () => {}).mock;
  t.after(() => delete process.env.NODE_ENV);
  const fail = () => Promise.reject(new RangeError('a'.repeat(900)));
  delete process.env.NODE_ENV;
  await assert.rejects(answerOf(GO, partOf(fail)), RangeError);
  process.env.NODE_ENV = 'development';
  const message = 'RangeError: '.padEnd(500, 'a');
  assert.deepEqual((await answerOf(GO, partOf(fail))).response, { reason: 'exception', message });
  assert.equal(errors.callCount(), 1);
  await assert.rejects(answerOf({ ...GO, type: 'live_render' }, partOf(fail, fail)), RangeError);
  await assert.rejects((await partOf(fail).test()).send('go'), RangeError);
});

test('tick fires only valid timers', async () => {
  const page = await partOf(({ payload, flash }) => flash(payload.text), () => html`
    <i id="slow" data-waxwing-event="go" data-waxwing-after="250" phx-value-text="${`<'&`}"></i>
    <i id="fast" data-waxwing-event="go" data-waxwing-every="1"></i>`).test();
  await page.tick('slow');
  for (const id of ['fast', 'missing']) await assert.rejects(page.tick(id), { code: 'invalid_timer' });
  assert.deepEqual(page.flashes, [`<'&`]);
});

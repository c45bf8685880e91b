// Tests the pages over HTTP and the live parts directly. No node runs.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, mock, test } from 'node:test';
import timers from 'node:timers/promises';
import { capturePieces } from 'waxwing-client';

Object.assign(process.env, {
  APP_URL: 'http://localhost:8000',
  DATABASE: ':memory:',
  DATABASE_URL: '',
  REPORT_SECONDS: '1',
  SECRET_KEY: 'test',
  WAXWING_APP: `app=test,grpc=127.0.0.1:1,http=127.0.0.1:1,pages=http://127.0.0.1:1,ca=none,
    secret=${'A'.repeat(43)}`,
});
const { app } = await import('../app.js');
const { repeatRemovals, waxwing } = await import('../accounts.js');
const { endInterruptedAnswers } = await import('../answers.js');
const { assistant } = await import('../assistant.js');
const { board, newCard } = await import('../board.js');
const { sql } = await import('../db.js');
const { jobs } = await import('../jobs.js');
const { pane } = await import('../pane.js');
const { profile } = await import('../profile.js');
const { report } = await import('../report.js');
const { storage } = await import('../uploads.js');

const removals = mock.method(waxwing, 'remove', async () => []).mock;
const messages = mock.method(waxwing, 'publish', async () => {}).mock;
const server = app.listen(0, '127.0.0.1');
await once(server, 'listening');
after(() => server.close().closeAllConnections());

/** Returns a function that requests a page, or posts a form, with the cookies of one browser. */
async function browser() {
  let [cookie, csrf] = ['', ''];
  async function visit(path, fields) {
    const post = fields && { method: 'POST', body: new URLSearchParams({ csrf, ...fields }) };
    const url = `http://127.0.0.1:${server.address().port}${path}`;
    const response = await fetch(url, { ...post, headers: { cookie }, redirect: 'manual' });
    cookie = response.headers.getSetCookie().map((it) => it.split(';')[0]).join('; ') || cookie;
    if (response.status === 302) return visit(response.headers.get('location'));
    const text = await response.text();
    csrf = /name="csrf" value="(.*?)"/.exec(text)?.[1] ?? csrf;
    return { path, status: response.status, text };
  }
  await visit('/login');
  return visit;
}

/** Signs up a user, who creates a team. */
async function member(username) {
  const visit = await browser();
  await visit('/signup', { username, password: 'long enough' });
  const { path, text } = await visit('/', { team: `<i>${username}` });
  const [{ member: user, team }] = await sql`SELECT * FROM members ORDER BY team DESC LIMIT 1`;
  return { visit, path, text, user, args: { team } };
}

/** Adds a card to a member's team, and returns its id. */
async function addCard({ user, args }, title) {
  await (await newCard.test(user, args)).submit('add', { title });
  return (await sql`SELECT max(id) AS id FROM cards`)[0].id;
}

const openBoard = ({ user, args }) => board.test(user, args, { query: '' });
const openCard = ({ user, args }, id) => pane.test(user, { ...args, id });
const linkOf = ({ text }) => /\/invite\/[\w-]+/.exec(text)[0];

test('double click creates one team', async () => {
  const { visit } = await member('dan');
  const [one, other] = await Promise.all([1, 2].map(() => visit('/', { team: 'Twice' })));
  assert.deepEqual([one.status, one.path], [200, other.path]);
  const guest = await member('gil');
  await guest.visit(linkOf(one), {});
  assert.notEqual((await guest.visit('/', { team: 'Twice' })).path, one.path);
});

test('login needs the password and stays on this site', async () => {
  await member('ann');
  const visit = await browser();
  const ann = { username: 'ann', password: 'long enough' };
  assert.match((await visit('/signup', { ...ann, username: 'Ann' })).text, /name is taken/);
  assert.match((await visit('/signup', { username: 'al', password: 'short' })).text, /at least 8/);
  assert.match((await visit('/login', { ...ann, password: 'wrong' })).text, /password is wrong/);
  assert.equal((await visit('/login', { ...ann, csrf: 'forged' })).status, 403);
  assert.equal((await visit('/login?next=//other.invalid', ann)).path, '/');
});

test('only invited users see a board', async () => {
  const [bob, eve] = [await member('bob'), await member('eve')];
  assert.match(bob.text, /<h1>&lt;i&gt;bob/);
  assert.equal((await eve.visit(bob.path)).status, 404);
  assert.equal((await eve.visit('/invite/guess', {})).status, 404);
  const { status, path } = await eve.visit(linkOf(bob), {});
  assert.deepEqual([status, path], [200, bob.path]);
});

test('leaving renews the invitation of that team', async () => {
  const [gus, fay] = [await member('gus'), await member('fay')];
  await fay.visit(linkOf(gus), {});
  await fay.visit(`${gus.path}/leave`, {});
  assert.equal((await fay.visit(linkOf(gus), {})).status, 404);
  assert.equal((await fay.visit(linkOf(await gus.visit(gus.path)), {})).path, gus.path);
  assert.equal((await gus.visit(linkOf(fay), {})).path, fay.path);
});

test('repeated job adds one card', async () => {
  const { user, args: { team } } = await member('ida');
  const payload = { team, user: { id: user, name: 'ida' } };
  await jobs.testJob('default', 'welcome', payload);
  await jobs.testJob('default', 'welcome', payload);
  const cards = await sql`SELECT title FROM cards WHERE team = ${team}`;
  assert.deepEqual(cards, [{ title: 'Say hello to ida' }]);
});

test('report job sends progress and counts the cards', async () => {
  const { user, args } = await member('uma');
  await addCard({ user, args }, 'Rice');
  assert.deepEqual((await jobs.testJob('default', 'report', args)).progress, [100]);
  assert.match((await report.test(user, args)).html, /1 to do, 0 doing, 0 done/);
});

test('second window follows the report and the assistant', async (t) => {
  const { user, args } = await member('sam');
  t.mock.method(timers, 'setTimeout', async () => {});
  for (const [part, event] of [[report, 'build'], [assistant, 'ask'], [assistant, 'stop']]) {
    const [first, second] = [await part.test(user, args), await part.test(user, args)];
    const { topics } = await second.render();
    messages.resetCalls();
    await capturePieces(() => first.submit(event, { question: 'Why' }));
    assert.ok(topics.includes(messages.calls[0].arguments[0]));
    assert.deepEqual(await second.render(), await first.render());
  }
});

test('health needs no login', async () => {
  const visit = await browser();
  assert.equal((await visit('/healthz')).text, 'ok');
});

test('form checks the title and adds a card', async () => {
  const { user, args } = await member('max');
  const form = await newCard.test(user, args);
  await form.change('check', { title: '' }, { unused: ['title'] });
  assert.equal(form.state.error, '');
  await form.change('check', { title: 'a'.repeat(81) });
  assert.match(form.html, /at most 80/);
  messages.resetCalls();
  for (const [title, kept] of [[' ', true], ['<b>Milk', false]]) {
    await form.submit('add', { title });
    assert.equal(form.kept, kept);
  }
  const message = ['board', {}, { namespace: `team-${args.team}` }];
  assert.deepEqual(messages.calls.map((call) => call.arguments), [message]);
  assert.match((await openBoard({ user, args })).html, /&lt;b&gt;Milk/);
});

test('profile needs the password, and only the team gets its photo', async () => {
  const { user, args, visit, path } = await member('pia');
  const page = await profile.test(user, args);
  const png = Buffer.from('89504e470d0a1a0a00', 'hex');
  const fileOf = (bytes) => new File([bytes], 'me.png', { type: 'image/png' });
  const form = { about: '<b>Hi', password: 'long enough', photo: fileOf(png) };
  assert.match((await page.submit('save', { ...form, password: 'other' })).html, /Wrong password/);
  assert.ok(page.kept);
  await assert.rejects(page.submit('save', { ...form, photo: fileOf('text') }), /bad_file_type/);
  assert.match((await page.submit('save', form)).html, /&lt;b&gt;Hi/);
  assert.deepEqual(page.flashes, ['Profile saved.']);
  await page.submit('save', { ...form, photo: undefined });
  const [photo] = /\/photos\/[\w-]+/.exec(page.html);
  assert.equal((await visit(path + photo)).text, String(png));
  const eva = await member('eva');
  for (const address of [path + photo, eva.path + photo, `${path}/export`]) {
    assert.equal((await eva.visit(address)).status, 404);
  }
});

test('storage keeps an upload until its deletion', async () => {
  await storage.put('a/1', [Buffer.of(0), Buffer.of(255)]);
  assert.deepEqual(await storage.get('a/1'), Buffer.of(0, 255));
  assert.deepEqual([await storage.list('a/'), await storage.list('b/')], [['a/1'], []]);
  await storage.delete('a/1');
  assert.deepEqual(await storage.list('a/'), []);
});

test('answer streams to its user until a stop', async (t) => {
  const [amy, ben] = [await member('amy'), await member('ben')];
  const page = await assistant.test(amy.user, amy.args);
  async function ask() {
    const pieces = await capturePieces(() => page.submit('ask', { question: 'Why' }));
    return pieces.text((await page.render()).topics.at(-1));
  }
  const pause = t.mock.method(timers, 'setTimeout', async () => {}).mock;
  assert.match(await ask(), /^You asked: Why\. 1 2 .* 60$/);
  assert.match((await amy.visit(amy.path)).text, /<div id="answer">You asked.* 60</);
  const { text } = await ben.visit(linkOf(amy), {});
  assert.match(text, /<div id="answer"><\/div>/);
  pause.mockImplementationOnce(() => page.send('stop'), pause.callCount() + 3);
  assert.equal(await ask(), 'You asked: Why. 1 2 3');
  assert.match(page.html, /"answer">You asked: Why\. 1 2 3</);
});

test('failed model ends the answer', async (t) => {
  const { user, args, visit, path } = await member('yan');
  const [{ id }] = await sql`
    INSERT INTO answers (team, owner, question) VALUES (${args.team}, ${user}, 'Why') RETURNING id`;
  t.mock.method(timers, 'setTimeout', () => Promise.reject(new Error('no model')));
  await assert.rejects(capturePieces(() => jobs.testJob('default', 'answer', { id })), /no model/);
  assert.match((await visit(path)).text, /<div id="answer">You asked.*The answer has failed/s);
});

test('restart ends a running answer', async () => {
  const { user, args, visit, path } = await member('ida');
  const [{ id }] = await sql`
    INSERT INTO answers (team, owner, question) VALUES (${args.team}, ${user}, 'Why') RETURNING id`;
  await endInterruptedAnswers();
  assert.doesNotMatch((await visit(path)).text, /id="stop"/);
  assert.equal(messages.calls.at(-1).arguments[0], `lv:answer:${id}`);
});

test('search keeps the order, and links keep both', async () => {
  const ute = await member('ute');
  for (const title of ['Oak 100%', 'Nest 100', 'Rye 100%']) await addCard(ute, title);
  const page = await openBoard(ute);
  await page.patch('?sort=title');
  await page.change('search', { q: '0%' });
  assert.match(page.html, /\?q=0%25&amp;sort=title">Oak.*Rye/s);
  assert.doesNotMatch(page.html, /Nest/);
});

test('editor renames its card', async () => {
  const eda = await member('eda');
  const [id] = [await addCard(eda, 'Seeds'), await addCard(eda, 'Nest')];
  const page = await openBoard(eda);
  assert.equal((await page.send(`Editor:${id}/toggle`)).html.match(/name="title"/g).length, 1);
  assert.match((await page.submit(`Editor:${id}/save`, { title: '' })).html, /Write a title/);
  assert.match((await page.submit(`Editor:${id}/save`, { title: 'Nuts' })).html, />Nest<.*>Nuts</s);
  assert.deepEqual(page.components, {});
});

test('picker assigns only members', async () => {
  const [ria, rob, roy] = [await member('ria'), await member('rob'), await member('roy')];
  await rob.visit(linkOf(ria), {});
  const page = await openCard(ria, await addCard(ria, 'Seeds'));
  await page.change('Picker/search', { text: 'RO' });
  assert.deepEqual(page.html.match(/>r..<\/button/g), ['>rob</button']);
  assert.match((await page.send('Picker/choose', { id: rob.user })).html, /"assignee">\s*rob/);
  assert.doesNotMatch((await page.send('Picker/choose', { id: roy.user })).html, /"assignee"/);
});

test('members change only their cards', async () => {
  const [kim, joe] = [await member('kim'), await member('joe')];
  const id = await addCard(kim, 'Tea');
  const [own, other] = [await openCard(kim, id), await openCard(joe, id)];
  await own.send('move', { stage: '2' });
  assert.doesNotMatch((await other.send('move', { stage: '0' })).html, /Tea/);
  await other.send('delete');
  await assert.rejects((await openBoard(joe)).submit(`Editor:${id}/save`, { title: 'Rum' }));
  assert.match((await openBoard(kim)).html, /<h2>Done.*Tea/s);
  await assert.rejects(own.send('move', { stage: '3' }), { code: 'invalid' });
  assert.doesNotMatch((await own.send('delete')).html, /Tea/);
  assert.deepEqual(own.navigations, [kim.path]);
});

test('leaving and logout remove the user from the nodes', async () => {
  removals.resetCalls();
  const [lea, tom] = [await member('lea'), await member('tom')];
  const form = await newCard.test(lea.user, lea.args);
  const id = await addCard(lea, 'Tea');
  const [cards, card] = [await openBoard(lea), await openCard(lea, id)];
  await lea.visit(`${lea.path}/leave`, {});
  await assert.rejects(form.submit('add', { title: 'Late' }), { code: 'forbidden' });
  await assert.rejects(cards.submit(`Editor:${id}/save`, { title: 'Late' }), /forbidden/);
  for (const it of ['move', 'assign', 'delete']) await assert.rejects(card.send(it), /forbidden/);
  for (const [part, event] of [[profile, 'save'], [assistant, 'ask']]) {
    await assert.rejects((await part.test(lea.user, lea.args)).submit(event, {}), /forbidden/);
  }
  await tom.visit('/logout', {});
  assert.match((await tom.visit(tom.path)).path, /^\/login/);
  const removal = ({ user, args }) => [user, undefined, { namespace: `team-${args.team}` }];
  const expected = [removal(lea), [tom.user, undefined, { namespace: 'default' }], removal(tom)];
  assert.deepEqual(removals.calls.map((call) => call.arguments), expected);
});

test('login as another user removes the first one', async () => {
  const { visit, user } = await member('ola');
  await visit('/signup', { username: 'per', password: 'long enough' });
  assert.equal(removals.calls.at(-1).arguments[0], user);
});

test('removal repeats until all nodes confirm it', async (t) => {
  const { visit, path, user, args } = await member('zoe');
  const namespace = `team-${args.team}`;
  const open = (part) => part.test(user, args, { namespace, info: { issued: Date.now() } });
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  for (const name of ['error', 'warn']) t.mock.method(console, name, () => {});
  const [form, summary] = [await open(newCard), await open(report)];
  const remove = t.mock.method(waxwing, 'remove', () => Promise.reject(new Error('no node'))).mock;
  assert.equal((await visit('/logout', {})).path, '/login');
  assert.match((await visit(path)).path, /^\/login/);
  await assert.rejects(form.submit('add', { title: 'Late' }), { code: 'token_expired' });
  await assert.rejects(summary.render(), { code: 'token_expired' });
  t.mock.timers.tick(1);
  await (await open(newCard)).submit('add', { title: 'After the next login' });

  const both = ['default', namespace];
  const rounds = [[0, ['b'], both], [1, [], []], [60, [], both], [600, [], []]];
  for (const [seconds, unconfirmed, expected] of rounds) {
    t.mock.timers.tick(seconds * 1000);
    remove.resetCalls();
    remove.mockImplementation(async () => unconfirmed);
    await repeatRemovals();
    assert.deepEqual(remove.calls.map((call) => call.arguments[2].namespace).sort(), expected);
  }
});

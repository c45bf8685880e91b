// Tests uploads from the route to the event, with files in a temporary folder.
import assert from 'node:assert/strict';
import { File } from 'node:buffer';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import express from 'express';
import { configureUploads, diskStorage, live, refuse, uploadHandler } from 'waxwing-client';
import { answerOf, serve } from './calls.mjs';

const HOUR_MS = 3_600_000;
const PNG = Buffer.from('\x89PNG\r\n\x1a\nthe picture', 'latin1');
const folder = mkdtempSync(join(tmpdir(), 'waxwing-uploads-'));
const storage = diskStorage(folder);
const stored = () => storage.list('waxwing-uploads/');
const clear = () => rmSync(folder, { recursive: true, force: true });
configureUploads({ storage });
beforeEach(clear);
after(clear);

const definition = {
  uploads: { photo: { maxSize: 100, types: ['image/*'] }, other: { maxFiles: 2 } },
  events: {
    async save({ files, form, reply }) {
      const read = async (file) => ({ ...file, bytes: [...(await file.bytes())] });
      reply({ form: String(form), photo: await Promise.all(files.photo.map(read)) });
    },
    reject: ({ uploadError }) => uploadError('photo', 'Too dark.'),
    refuse: () => refuse('forbidden'),
  },
  render: () => '',
};
const [part, second] = [live('a', definition), live('b', definition)];
const SAVED = { form: 'text=hi', photo: [{ name: 'я.png', type: 'image/png', size: 19, bytes: [...PNG] }] };

async function ticketOf(user, options) {
  const [, json] = /data-waxwing-uploads="(.*?)"/.exec(await part(user, { x: 1, y: 2 }, options));
  return JSON.parse(json.replaceAll('&quot;', '"')).ticket;
}
const TICKET = await ticketOf('ann', { namespace: 'default' });

/** Posts to the server at `url`, or else directly to the route. */
async function post({ url, ticket = TICKET, type = 'image/png', body = PNG, size = body.length, ...more } = {}) {
  const query = new URLSearchParams({ field: 'photo', name: 'я.png', ...more });
  const headers = { 'x-upload-ticket': ticket, 'x-upload-type': type, 'content-length': size };
  const sent = new Request(`${url ?? 'http://127.0.0.1/'}?${query}`, { method: 'POST', headers, body, duplex: 'half' });
  const response = await (url ? fetch(sent) : uploadHandler()(sent));
  return { status: response.status, ...(await response.json()) };
}

function submit(references, { field = 'photo', ...more } = {}) {
  const owner = { namespace: 'default', user: 'ann', name: 'a', args: { y: 2, x: 1 } };
  const form = { text: ['hi'], [`_upload:${field}`]: references };
  return answerOf({ type: 'live_event', event: 'save', ...owner, form, ...more }, part, second);
}

async function postEarlier(t, ms) {
  const then = Date.now() - ms;
  const { mock } = t.mock.method(Date, 'now', () => then);
  return post().finally(() => mock.restore());
}

test('file stays until an event takes it', async (t) => {
  const url = await serve(t, express().post('/', uploadHandler()));
  const { reference } = await post({ url });
  const { effects } = await submit([reference], { event: 'reject' });
  assert.deepEqual(effects[0].payload, { field: 'photo', reason: 'refused', message: 'Too dark.' });
  await submit([reference], { event: 'refuse' });
  assert.deepEqual((await submit([reference])).response, SAVED);
  assert.deepEqual(readdirSync(join(folder, 'waxwing-uploads')), []);
  assert.equal((await submit([reference])).response.reason, 'bad_upload');
});

for (const field of ['form-0-photo', 'rows[0][photo]']) test(`${field} has the declared limits`, async () => {
  assert.equal((await post({ field, type: 'text/plain' })).reason, 'bad_file_type');
  const events = { save: ({ files, reply }) => reply({ name: files[field][0].name }) };
  const page = await live('rows', { ...definition, events }).test('ann');
  const file = new File([PNG], 'a.png', { type: 'image/png' });
  assert.deepEqual((await page.submit('save', { [field]: file })).response, { name: 'a.png' });
});

test('Windows labels become standard types', async () => {
  const uploads = { photo: { types: ['text/csv', 'application/zip'] } };
  const page = await live('table', { ...definition, uploads }).test('ann');
  const typeOf = async (name, label) => {
    const photo = new File(['a'], name, { type: `application/${label}` });
    return (await page.submit('save', { photo })).response.photo[0].type;
  };
  assert.equal(await typeOf('a.CSV', 'vnd.ms-excel'), 'text/csv');
  assert.equal(await typeOf('a.zip', 'x-zip-compressed'), 'application/zip');
  await assert.rejects(typeOf('a.xls', 'vnd.ms-excel'), { code: 'bad_file_type' });
});

test('refused upload stores nothing', async (t) => {
  const url = await serve(t, uploadHandler());
  const { reference } = await post();
  const names = ['', '..', '../a', 'a\\b', 'a\n', 'я'.repeat(128)];
  const tickets = ['', `a${TICKET}`, reference, await ticketOf('ann', { expires: -1 })];
  const large = Buffer.alloc(5_000_000);
  const rows = [
    [403, 'upload_forbidden', [...tickets.map((ticket) => ({ ticket })), { field: 'constructor' }]],
    [400, 'bad_file_name', names.map((name) => ({ name }))],
    [413, 'file_too_large', [{ url, body: large }, { size: 101 }, { size: 18 }, { size: '' }]],
    [400, 'upload_failed', [{ size: 20 }]],
    [415, 'bad_file_type', [{ type: 'image/svg+xml' }, { type: 'image/jpeg' }, { type: '' }, { body: '' }]],
    [415, 'bad_file_type', [{ url, field: 'other', type: 'Application/PDF; a=b', body: large }]],
  ];
  for (const [status, reason, cases] of rows) {
    for (const [at, options] of cases.entries()) {
      const answer = await post(options);
      assert.deepEqual([answer.status, answer.reason, at], [status, reason, at]);
    }
  }
  assert.equal((await stored()).length, 1);
});

test('type check reads across chunks', async () => {
  const body = (async function* () {
    for (const byte of PNG) yield Uint8Array.of(byte);
  })();
  const { reference } = await post({ body, size: PNG.length });
  assert.deepEqual((await submit([reference])).response, SAVED);
});

test('interrupted upload leaves no file', { timeout: 20_000 }, async (t) => {
  const headers = { 'x-upload-ticket': TICKET, 'content-length': 1000 };
  const sent = request(`${await serve(t, uploadHandler())}?field=other&name=a`, { method: 'POST', headers });
  sent.on('error', () => {}).write(PNG);
  const until = async (count) => {
    while ((await stored()).length !== count) await sleep(10, null, { signal: t.signal });
  };
  await until(1);
  sent.destroy();
  await until(0);
});

test('forged, foreign and expired references are refused', async (t) => {
  const [{ reference }, another, old] = [await post(), await post(), await postEarlier(t, HOUR_MS)];
  const others = [{ user: 'bob' }, { user: undefined }, { name: 'b' }, { args: { x: 2, y: 2 } }];
  others.push({ namespace: 'shop' }, { field: 'other' }, { field: '__proto__' });
  const rows = [
    ...['', `a${reference}`, `${reference}.`, TICKET, old.reference].map((it) => [[it]]),
    ...others.map((it) => [[reference], it]),
    [[reference, reference]],
  ];
  for (const row of rows) assert.equal((await submit(...row)).response.reason, 'bad_upload', JSON.stringify(row));
  assert.equal((await submit([reference, another.reference])).response.reason, 'too_many_files');
  assert.deepEqual((await submit([reference])).response, SAVED);
});

test("upload works in an app's only namespace", async () => {
  const { reference } = await post({ ticket: await ticketOf('ann') });
  assert.deepEqual((await submit([reference], { namespace: 'shop' })).response, SAVED);
});

test('full folder refuses only its own guest', async () => {
  const ticket = await ticketOf();
  const answers = await Promise.all(Array.from({ length: 105 }, () => post({ ticket })));
  assert.equal(answers.filter(({ status }) => status === 429).length, 5);
  const { reference } = await post({ ticket: await ticketOf() });
  assert.deepEqual((await submit([reference], { user: undefined })).response, SAVED);
});

test('command deletes only old uploads', async (t) => {
  for (const hours of [1, 3]) await postEarlier(t, hours * HOUR_MS);
  await storage.put('waxwing-uploads/notes/1-a', [PNG]);
  const [, ...kept] = (await stored()).sort();
  const cwd = new URL('../..', import.meta.url);
  const { bin } = JSON.parse(readFileSync(new URL('package.json', cwd), 'utf8'));
  const printed = execFileSync(process.execPath, [bin['waxwing-clean-uploads'], folder], { cwd });
  assert.equal(String(printed), 'Deleted uploads: 1\n');
  assert.deepEqual((await stored()).sort(), kept);
});

test('test page checks files without the storage', async () => {
  const page = await part.test('ann');
  const fileOf = (bytes) => new File([bytes], 'я.png', { type: 'image/png' });
  assert.deepEqual((await page.submit('save', { text: 'hi', photo: fileOf(PNG) })).response, SAVED);
  await assert.rejects(page.submit('save', { photo: fileOf('text') }), { code: 'bad_file_type' });
  await assert.rejects(page.submit('save', { foto: fileOf(PNG) }), /add the field to `uploads`/);
  await page.submit('reject', { photo: fileOf(PNG) });
  assert.deepEqual([page.kept, await stored()], [true, []]);
});

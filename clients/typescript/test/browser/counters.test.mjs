// Runs the counters of docs/live-pages.md with its commands. Only the ports differ.
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { run, until } from '../../../../scripts/checks/nodes.mjs';
import { launch, skip as noBrowser } from './chromium.mjs';
import { blocks, emptyFolder, linkPackages, noDjango } from './manual.mjs';
import { read, REPOSITORY, startDev } from './manual.mjs';

const MANUAL = 'docs/live-pages.md';
const DJANGO = 'python -m django runserver --settings counter';
const EXPRESS = 'node counter.mjs';
const SECRETS = 'waxwing -o json app show --from-env';
const PHP = 'php -S 127.0.0.1:8000 counter.php';

const example = (name) => read(`examples/live/${name}`);
const hasPhp = await run('php', ['--version']).then(() => true, () => false);
const skip = noBrowser || noDjango || (!hasPhp && !process.env.CI && 'install php-cli');

test('manual has the first counter and all commands', () => {
  assert.equal(blocks(MANUAL, 'python')[0], example('counter.py'));
  assert.deepEqual(blocks(MANUAL, 'html').slice(0, 2), ['counter.html', 'page.html'].map(example));
  for (const command of [DJANGO, EXPRESS, `APP=$(${SECRETS}) ${PHP}`])
    assert.ok(read(MANUAL).includes(`\`${command}\``), command);
});

test('counters run with Django, Express and PHP', { skip }, async (context) => {
  const { folder, start, edit } = emptyFolder(context);
  cpSync(join(REPOSITORY, 'examples/live'), folder, { recursive: true });
  linkPackages(folder);
  const { port } = await startDev({ start, edit }, 'waxwing init', 'waxwing dev');
  const address = `http://localhost:${port}/`;
  edit('counter.mjs', (text) => text.replace('8000', port));
  const secrets = start(SECRETS);
  assert.equal((await secrets.closed)[0], 0, secrets.output);
  const browser = await launch();
  context.after(() => browser.close());

  for (const command of [`${DJANGO} --noreload ${port}`, EXPRESS, PHP.replace('8000', port)]) {
    await context.test(command.split(' ')[0], async (counter) => {
      const backend = start(command, { APP: secrets.stdout });
      counter.after(backend.end);
      const answers = () => fetch(address).then(({ ok }) => ok, () => false);
      await until(() => `the backend answers:\n${backend.output}`, answers, 60);
      const page = await browser.newPage();
      counter.after(() => page.close());
      await page.goto(address);
      const shows = (text) => page.locator(`.phx-connected button:text-is("${text}")`).waitFor();
      await shows(0);
      for (const count of [1, 2]) {
        await page.click('button');
        await shows(count);
      }

      await page.evaluate(`
        document.querySelector('button').setAttribute('phx-click', 'unknown');
        addEventListener('phx:waxwing:error', ({ detail }) => (document.title = detail.reason));`);
      await page.click('button');
      await until('the event is refused', async () => (await page.title()) === 'unknown_event');
      const call = { type: 'live_event', name: 'counter', event: 'add', state: { count: 0 } };
      const unsigned = { method: 'POST', body: JSON.stringify(call) };
      assert.equal((await fetch(`${address}waxwing`, unsigned)).status, 401);
    });
  }
});

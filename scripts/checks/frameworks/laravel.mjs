// Tests of Laravel and Echo, with the settings of docs/recipes/laravel.md.
/* global Echo, seen */
import { connect } from "node:net";
import { parseEnv } from "node:util";
import { HOST } from "../nodes.mjs";
import { PUSHER_JS, becomes, here, send } from "./setup.mjs";

const PROVIDERS = ["Auth", "Broadcasting", "Bus", "Filesystem", "Queue", "Redis", "Translation", "View"]
  .map(name => `Illuminate\\${name}\\${name.replace("ing", "")}ServiceProvider::class`);

/**
 * Starts the application, and returns a function that opens a page with Echo.
 * @param {import("./setup.mjs").Setup} setup
 * @param {string} key
 */
async function start(setup, key) {
  const [options, redis, driver] = setup.blocks("laravel", "php");
  const config = {
    app: `'debug' => true, 'locale' => 'en', 'providers' => [${PROVIDERS}]`,
    auth: "'defaults' => ['guard' => 'web'], 'guards' => ['web' => ['driver' => 'cookie']]",
    broadcasting: `'default' => env('BROADCAST_DRIVER'), 'connections' => [${driver} 'pusher' => [
      'driver' => 'pusher', 'key' => env('PUSHER_APP_KEY'), 'secret' => env('PUSHER_APP_SECRET'), 'app_id' => env('PUSHER_APP_ID'),
      ${options.replace("[", "['encryption_master_key_base64' => base64_encode(str_repeat('k', 32)),")}]]`,
    database: `'redis' => [${redis}]`,
    logging: "'default' => 'server', 'channels' => ['server' => ['driver' => 'errorlog']]",
    queue: "'default' => 'sync', 'connections' => ['sync' => ['driver' => 'sync']]",
    view: "'paths' => [], 'compiled' => base_path('bootstrap/cache')",
  };
  const variables = await setup.show("laravel");
  const files = { ".env": `${variables}WAXWING_KEY=${key}\n`, "bootstrap/cache/.keep": "" };
  for (const [name, entries] of Object.entries(config)) files[`config/${name}.php`] = `<?php return [${entries}];`;
  await setup.serve("laravel", { source: "laravel", files, command: ["php", "-S", new URL(setup.urls.laravel).host, "index.php"] });

  return async (/** @type {string} */ user, /** @type {string} */ broadcaster) => {
    const page = await setup.open(setup.urls.laravel, user);
    for (const path of [PUSHER_JS, here("../node_modules/laravel-echo/dist/echo.iife.js")]) await page.addScriptTag({ path });
    const script = setup.blocks("laravel", "js")[0].replace("'pusher'", `'${broadcaster}'`)
      .replace(/import\.meta\.env\.(\w+)/g, (_, name) => JSON.stringify(parseEnv(variables)[name]));
    await page.addScriptTag({ content: `Echo = Echo.default; seen = {}; ${script}` });
    await page.evaluate(() => {
      const note = (name, value) => (seen[name] ??= []).push(value);
      const room = Echo.join("room.1").joining(it => note("joining", it))
        .here(all => note("here", all.map(it => it.id).sort())).listenForWhisper("typing", it => note("typing", it));
      for (const channel of [room, Echo.channel("scores.1"), Echo.private("user.1"), Echo.encryptedPrivate("user.1")]) {
        channel.listen(".said", it => note(channel.name, it.text))
          .subscribed(() => note("answers", 200)).error(it => note("answers", it.status));
      }
    });
    return page;
  };
}

/**
 * Returns what the rolling restart needs.
 * @param {(name: string, test: () => Promise<void>) => Promise<void>} test
 * @param {import("./setup.mjs").Setup} setup
 */
export async function testLaravel(test, setup) {
  const key = parseEnv(await setup.show("rails")).WAXWING_KEY;
  const open = await start(setup, key);
  const say = (channels, text, headers) => send(`${setup.urls.laravel}/say`, { channels, text }, { headers });
  const sees = (page, name, expected) => becomes(() => page.evaluate(it => seen[it], name), expected);
  const answers = page => () => page.evaluate(() => seen.answers?.sort());
  let ann, bob;

  await test("Laravel: routes/channels.php decides who joins", async () => {
    ann = await open("1", "pusher");
    await becomes(answers(ann), [200, 200, 200, 200]);
    bob = await open("2", "reverb");
    await becomes(answers(bob), [200, 200, 403, 403]);
    await sees(ann, "here", [[1]]);
    await sees(ann, "joining", [{ id: 2 }]);
  });
  await test("Laravel: events reach each kind of channel", async () => {
    for (const channels of [["scores.1", "private-user.1", "presence-room.1"], ["private-encrypted-user.1"]]) {
      await say(channels, "Grüße");
      for (const channel of channels) await sees(ann, channel, ["Grüße"]);
    }
    await say(["private-cache-status"], "open");
    await ann.evaluate(() => void Echo.private("cache-status").listen(".said", it => { seen.status = it.text; }));
    await sees(ann, "status", "open");
  });
  await test("Laravel: toOthers and whisper skip the sender", async () => {
    await sees(bob, "scores.1", ["Grüße"]);
    await say(["scores.1"], "others", { "x-socket-id": await ann.evaluate(() => Echo.socketId()) });
    await sees(bob, "scores.1", ["Grüße", "others"]);
    await say(["scores.1"], "all");
    await sees(ann, "scores.1", ["Grüße", "all"]);
    for (const [from, to, name] of [[ann, bob, "Ann"], [bob, ann, "Bob"]]) {
      await from.evaluate(it => void Echo.join("room.1").whisper("typing", it), { name });
      await sees(to, "typing", [{ name }]);
    }
  });
  await test("Laravel: the Redis driver publishes", async () => {
    let received = "";
    const socket = connect(setup.cluster.nodes[0].redis.split(":")[1], HOST).on("data", data => { received += data; }).on("error", console.error);
    socket.write(`AUTH ${key}\r\nSUBSCRIBE relayed\r\n`);
    await becomes(() => received.includes("relayed"), true);
    await send(`${setup.urls.laravel}/redis`, {});
    await becomes(() => received.includes('"text":"over Redis"'), true);
    socket.destroy();
  });

  return {
    async afterRestart() {
      for (const page of [ann, bob]) {
        await becomes(() => page.evaluate(() => {
          const { subscribed, members } = Echo.join("room.1").subscription;
          return { hasRejoined: subscribed && seen.here.length > 1, members: members.count };
        }), { hasRejoined: true, members: 2 });
      }
      await say(["presence-room.1"], "back");
      for (const page of [ann, bob]) await sees(page, "presence-room.1", ["Grüße", "back"]);
    },
  };
}

// Tests docs/recipes/llm.md with a mock of OpenAI's API, which writes only when a test tells it to.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { HOST } from "../nodes.mjs";
import { becomes, shows } from "./project.mjs";

class Model {
  requests = [];
  server = createServer(async (request, response) => {
    this.requests.push({ path: request.url, ...await json(request) });
    this.tokens = [];
    this.response = response.writeHead(200, { "content-type": "text/event-stream" });
    this.chunk({ index: 0, delta: { role: "assistant" } });
  }).unref();

  /** @param {object[]} choices */
  chunk(...choices) {
    this.response.write(`data: ${JSON.stringify({ object: "chat.completion.chunk", choices })}\n\n`);
  }

  /** @param {number} count */
  write(count) {
    for (let at = 0; at < count; at++) {
      const content = ` ${this.tokens.length}${["", "\n\n", "🐦", "<b>"][at % 4]}`;
      this.tokens.push(content);
      this.chunk({ index: 0, delta: { content } });
    }
  }

  finish() {
    this.chunk({ index: 0, delta: {}, finish_reason: "stop" });
    this.chunk();
    this.response.end("data: [DONE]\n\n");
  }
}

// Runs in the page. The recipe hides repeated pieces and recovers from gaps, so tests read the events, too.
function recordEvents() {
  const seen = globalThis.seen = { connections: 0, tokens: [], gaps: [] };
  globalThis.EventSource = class extends globalThis.EventSource {
    constructor(url) {
      super(url);
      this.addEventListener("open", () => seen.connections++);
      this.addEventListener("piece", ({ data }) => seen.tokens.push(JSON.parse(data).text));
      this.addEventListener("gap", ({ data }) => seen.gaps.push(data));
    }
  };
}

/**
 * @param {import("./project.mjs").Test} test
 * @param {import("./project.mjs").Project} project
 */
export async function testLlm(test, project) {
  const model = new Model();
  let reloaded, staying;
  const seen = page => page.evaluate(() => globalThis.seen);
  const showsAnswer = async (page, status) => {
    await shows(page, "output", status);
    await shows(page, "p", model.tokens.join(""));
  };
  const hasEachTokenOnce = async page => {
    await showsAnswer(page, "writing");
    const { tokens, gaps } = await seen(page);
    assert.deepEqual({ tokens, gaps }, { tokens: model.tokens, gaps: [] });
  };
  const ask = async page => {
    const [url, count] = [page.url(), model.requests.length];
    await page.fill("input", "Why?");
    await page.press("input", "Enter");
    await page.waitForURL(it => it.href !== url);
    await becomes(() => model.requests.length, count + 1);
  };

  await test("two pages follow an unfinished answer", async () => {
    await once(model.server.listen(0, HOST), "listening");
    const variables = Object.fromEntries(project.command("export").split(" ").slice(1).map(it => it.split("=")));
    await project.serve("uvicorn", { ...variables, OPENAI_BASE_URL: `http://${HOST}:${model.server.address().port}/v1` });
    await project.context.addInitScript(recordEvents);
    reloaded = await project.open();
    await ask(reloaded);
    // More than a history keeps by default.
    model.write(120);
    await hasEachTokenOnce(reloaded);
    staying = await project.open(reloaded.url());
    await hasEachTokenOnce(staying);
  });
  await test("a reload onto another node receives each token once", async () => {
    await project.killNode();
    model.write(20);
    await reloaded.reload();
    await hasEachTokenOnce(reloaded);
    model.write(20);
    await hasEachTokenOnce(reloaded);
  });
  await test("an open page of the killed node receives each token once", async () => {
    await hasEachTokenOnce(staying);
    assert.ok((await seen(staying)).connections > 1, "the page was not on the killed node");
  });
  await test("a finished answer comes from the database", async () => {
    model.finish();
    await showsAnswer(staying, "done");
    await reloaded.reload();
    await showsAnswer(reloaded, "done");
    assert.equal((await seen(reloaded)).connections, 0);
    const messages = [{ role: "user", content: "Why?" }];
    assert.deepEqual(model.requests, [{ path: "/v1/chat/completions", model: "your-model", messages, stream: true }]);
  });
  await test("a broken call of the model shows as failed", async () => {
    await ask(reloaded);
    model.write(3);
    await hasEachTokenOnce(reloaded);
    model.response.destroy();
    await showsAnswer(reloaded, "failed");
  });
}

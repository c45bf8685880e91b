// One user with a seed, a team and a page. After each action, all of this must become true:
//
// - The list, the search, the order and the pane are those of the address and of the database.
// - Each field has all letters that were typed into it, and only a page load empties the fields.
// - The action has written once, or has shown an error and has written at most once.
// - Only a restart causes an error, and after a restart all parts are connected.
//
// While the backend restarts, the browser's error page is the error of a page load or a download. It
// is also that of a link with Turbo, which leaves a failed request to the browser.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { createTeam, enter } from "../board.mjs";
import { ACTIONS } from "./actions.mjs";
import { prepare, nextView } from "./view.mjs";

// Users are promised an outcome within 15 seconds. The rest is for a busy machine and for a restart.
const PATIENCE_MS = 40_000;
const LOADED = "the page has loaded again, and so has lost its typed text";
const EMPTY = { "new-card": "", ask: "" };

/** @typedef {import("./view.mjs").View} View */
/** @typedef {{ name: string, ended: Promise<void>, hasBackend: boolean }} Restart */
/**
 * What an action expects.
 * @typedef {object} Outcome
 * @property {string} [write] the write that it causes, such as "move 7 2"
 * @property {(view: View) => boolean} [shows] whether the page shows its result
 * @property {Record<string, string | undefined>} [fields] the fields that change if it succeeds
 * @property {boolean} [loads] whether it loads the page
 * @property {boolean} [isLink] whether htmx or Turbo requests a page
 * @property {boolean} [isDownload]
 * @property {() => Promise<void>} [afterError] what the user does when the servers are back
 */

export class Walker {
  /** @type {string[]} */
  log = [];
  errors = 0;
  onGesture = () => {};
  /** @type {View} */
  view;
  /** The texts that the fields must have. The search follows the address instead. */
  fields = { ...EMPTY };
  /** @type {import("./database.mjs").Card[]} */
  cards = [];
  #numbers = 0;
  #actions = 0;
  /** The least and the most times that each write may have happened. */
  #writes = new Map();
  /** @type {Restart | undefined} */
  #restart;
  /** The document, and the number of its errors that actions have received. */
  #known = { document: 0, errors: 0 };
  #exception;

  /** @param {import("./database.mjs").Database} database */
  constructor(seed, user, database) {
    Object.assign(this, { seed, user, database });
  }

  // Returns the next number of the seed, from 0 to `count - 1`.
  below(count) {
    return createHash("sha256").update(`${this.seed} ${this.#numbers++}`).digest().readUInt32BE() % count;
  }

  pick(list) {
    return list[this.below(list.length)];
  }

  /**
   * Returns the name of a possible action, by its weight.
   * @param {Record<string, import("./actions.mjs").Action>} actions
   */
  choose(actions) {
    const possible = Object.entries(actions).filter(([, { isPossible }]) => !isPossible || isPossible(this));
    return this.pick(possible.flatMap(([name, { weight }]) => Array(weight).fill(name)));
  }

  // Few letters, so that searches find cards.
  letters(count) {
    return Array.from({ length: count }, () => this.pick("abc")).join("");
  }

  // A title that no other card has.
  title() {
    return `${this.letters(4)}${this.#numbers}`;
  }

  get url() {
    return new URL(this.view.address, this.origin);
  }

  /** The card of the address, unless it is deleted. */
  get openCard() {
    return this.cards.find(({ id }) => this.url.pathname === `${this.path}/cards/${id}`);
  }

  /** The cards of the address, in the order of the page. */
  get listed() {
    const query = this.url.searchParams;
    const found = this.cards.filter(({ title }) => title.includes(query.get("q") ?? ""));
    if (query.get("sort") === "title") found.sort((one, other) => one.title < other.title ? -1 : 1);
    return found.sort((one, other) => one.stage - other.stage);
  }

  async begin(browser, origin) {
    const context = await browser.newContext({ viewport: { width: 1100, height: 700 }, deviceScaleFactor: 0.5 });
    context.setDefaultTimeout(PATIENCE_MS);
    await context.addInitScript(prepare);
    const page = await context.newPage();
    Object.assign(this, { page, origin });
    page.on("dialog", dialog => dialog.accept().catch(() => {}));
    page.on("console", line => line.text().startsWith("waxwing: ") && this.note(line.text()));
    // Turbo throws if a request fails, and then shows the browser's error page.
    page.on("pageerror", error => error.stack?.includes("/v1/live.js") && (this.#exception ??= error));
    await enter(page, `${origin}/signup`, this.user);
    this.path = new URL(await createTeam(page)).pathname;
    this.team = Number(this.path.split("/").at(-1));
    for (let count = 0; count < 4; count++) await this.addAsOther();
    await this.#wait({ loads: true });
    await this.settle();
  }

  async end() {
    await this.page?.context().close();
  }

  note(text) {
    this.log.push(`${new Date().toISOString().slice(14, 23)} ${text}`);
  }

  /** @param {Restart} restart */
  expectRestart(restart) {
    this.#restart = restart;
    this.note(`--- ${restart.name}`);
  }

  async addAsOther() {
    const title = this.title();
    this.#expectWrite(`add ${title}`, 1, 1);
    await this.database.addCard(this.team, title);
  }

  async act() {
    const name = this.choose(ACTIONS);
    this.note(`${++this.#actions}. ${name}, at ${this.view.address}`);
    await this.expect(await ACTIONS[name].run(this));
  }

  /**
   * Waits for the outcome of a gesture, and returns whether it has succeeded.
   * @param {Outcome} [outcome]
   */
  async expect(outcome = {}) {
    this.onGesture();
    const { address, hasTurbo, document } = this.view;
    const { write, loads, isLink, isDownload, afterError } = outcome;
    const mayLeave = this.#restart?.hasBackend && (loads || isDownload || (isLink && hasTurbo));
    if (write) this.#expectWrite(write, 1, 1);
    if (await this.#wait(outcome, { mayLeave })) return true;
    this.note("   shows an error");
    assert.ok(this.#restart, "the page shows an error, although no server restarts");
    this.errors += 1;
    if (write) this.#expectWrite(write, -1, 0);
    await this.#restart.ended;
    await this.#connect();
    const hasLeft = this.view.document !== document;
    assert.ok(mayLeave || !(this.view.isErrorPage || (hasLeft && !loads)), LOADED);
    if (this.view.isErrorPage) {
      this.note(`   leaves the browser's error page for ${address}`);
      await this.page.goto(this.origin + address);
      await this.#connect();
    }
    // The answer can follow the error of an earlier gesture, such as a keystroke.
    const isAnswered = Object.entries(outcome.fields ?? {}).every(([id, text]) => this.view.fields[id] === text);
    this.fields = hasLeft ? { ...EMPTY } : { ...this.fields, ...isAnswered && outcome.fields };
    this.#known = { document: this.view.document, errors: this.view.errors };
    await afterError?.();
    await this.settle();
    return false;
  }

  // Waits for the end of the restart. From then on, all parts must be alive, and no error is allowed.
  async settle() {
    await this.#restart?.ended;
    if (this.#restart) {
      await this.#connect();
      this.#known.errors = this.view.errors;
    }
    assert.ok(await this.#wait({}, { isSettled: true }), "the page shows an error without an action");
    this.#restart = undefined;
  }

  async #connect() {
    await this.#until(({ away, isBusy }) => (away.length > 0 && `these parts stay dead: ${away}`) || (isBusy && "the page stays busy"));
  }

  #expectWrite(write, least, most) {
    const [before, after] = this.#writes.get(write) ?? [0, 0];
    this.#writes.set(write, [before + least, after + most]);
  }

  /**
   * Returns `true` when the page is right, or `false` when it shows an error.
   * @param {Outcome} outcome
   */
  async #wait({ shows, fields, loads }, { isSettled = false, mayLeave = false } = {}) {
    const { document } = this.#known;
    const expected = loads ? { ...EMPTY } : { ...this.fields, ...fields };
    let hasFailed = false;
    await this.#until(async view => {
      const isNew = view.document !== document;
      hasFailed = view.isErrorPage || (isNew && !loads && mayLeave) || view.errors > (isNew ? 0 : this.#known.errors);
      if (hasFailed) return false;
      assert.ok(loads || !isNew, LOADED);
      if (loads && !isNew) return "the page does not load";
      if (view.isBusy) return "the page stays busy";
      if (shows && !shows(view)) return "the action shows neither its result nor an error";
      return await this.#disagreement(view, expected) || (isSettled && this.#deadPart(view));
    });
    if (hasFailed) return false;
    if (loads) this.#known = { document: this.view.document, errors: 0 };
    this.fields = expected;
    return true;
  }

  // Reads the page until `problemOf` finds no problem.
  async #until(problemOf) {
    let [known, problem] = ["", "the page can't be read"];
    for (const end = Date.now() + PATIENCE_MS; Date.now() < end;) {
      const view = await this.page.evaluate(nextView, known).catch(error => {
        // A page load ends the function.
        if (!/context was destroyed|navigat/i.test(error.message)) throw error;
      });
      if (this.#exception) throw new Error(`the script has thrown ${this.#exception.stack}`);
      if (!view) continue;
      [this.view, known] = [view, JSON.stringify(view)];
      problem = await problemOf(view);
      if (!problem) return;
    }
    throw new Error(problem);
  }

  /** @param {View} view */
  async #disagreement(view, fields) {
    const { cards, writes } = await this.database.read(this.team);
    this.cards = cards;
    const counts = Map.groupBy(writes, write => write);
    for (const write of new Set([...writes, ...this.#writes.keys()])) {
      const [count, [least, most] = [0, 0]] = [counts.get(write)?.length ?? 0, this.#writes.get(write)];
      assert.ok(count <= most, `"${write}" has run ${count} times, for ${most} actions`);
      if (count < least) return `"${write}" has not run, and the page shows no error`;
    }
    const { listed, openCard, url: { pathname, searchParams } } = this;
    // The editor of a card ends when the list no longer has the card.
    for (const [id, text] of Object.entries(fields)) {
      if (text === undefined || !(id in EMPTY || listed.some(card => id === `card-${card.id}`))) delete fields[id];
    }
    const noCard = pathname === this.path ? "" : "This card is gone.";
    return firstDifference(view, {
      cards: listed.map(({ stage, id, title, isAssigned }) => `${stage} ${id} ${title} ${isAssigned}`),
      sort: `Sort by ${searchParams.get("sort") === "title" ? "age" : "title"}`,
      pane: openCard ? `${openCard.stage} ${openCard.title} ${openCard.isAssigned}` : noCard,
      fields: { ...fields, search: searchParams.get("q") ?? "" },
    });
  }

  /** @param {View} view */
  #deadPart(view) {
    const parts = this.url.pathname === this.path ? 5 : 6;
    return firstDifference(view, { away: [], parts, online: [this.user], viewers: this.openCard ? [this.user] : [] });
  }
}

function firstDifference(view, expected) {
  const name = Object.keys(expected).find(it => !isDeepStrictEqual(view[it], expected[it]));
  return name && `at ${view.address}, the page has the ${name} ${JSON.stringify(view[name])} instead of ${JSON.stringify(expected[name])}`;
}

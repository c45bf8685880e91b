// What a walker can do on a team's page. Each action makes its gesture, and returns what it expects.
import assert from "node:assert/strict";
import { json } from "node:stream/consumers";

/** @typedef {import("./walker.mjs").Walker} Walker */
/**
 * @typedef {object} Action
 * @property {number} weight
 * @property {(walker: Walker) => unknown} [isPossible]
 * @property {(walker: Walker) => Promise<import("./walker.mjs").Outcome | void>} run
 */

const editorsOf = ({ fields }) => Object.keys(fields).filter(id => id.startsWith("card-"));
const idOf = editor => editor.slice("card-".length);
const hasPane = ({ url, path }) => url.pathname !== path;
const queryOf = address => new URLSearchParams(address.split("?")[1]);
// The order of the query's names does not matter.
const partsOf = address => address.split(/[?&]/).sort().join();
const isAt = expected => ({ address }) => partsOf(address) === partsOf(expected);

async function click(walker, selector) {
  walker.note(`   clicks ${selector}`);
  await walker.page.click(selector, { noWaitAfter: true });
}

// Types at the end of a field, or over its text. A line break is Enter.
async function type(walker, id, text, key = "End") {
  walker.note(`   presses ${key} in #${id}, and types ${JSON.stringify(text)}`);
  await walker.page.press(`#${id} input`, key, { noWaitAfter: true });
  await walker.page.keyboard.type(text);
}

async function typeOver(walker, id, text) {
  await type(walker, id, text, "ControlOrMeta+A");
  if (!text) await walker.page.keyboard.press("Backspace");
}

/** @returns {Action} */
const traverse = step => ({
  weight: step < 0 ? 4 : 3,
  isPossible: ({ view, path }) => view.history[+(step > 0)]?.address.match(`^${path}(/cards/|\\?|$)`),
  async run({ page, view }) {
    const { address, sameDocument } = view.history[+(step > 0)];
    await page.evaluate(step => history.go(step), step).catch(error => assert.match(error.message, /navigat/));
    // Two entries can have the same address.
    const hasMoved = it => it.document !== view.document || it.entry !== view.entry;
    return { isLink: true, loads: !sameDocument, shows: it => it.address === address && hasMoved(it) };
  },
});

/** @type {Record<string, Action>} */
const MOVES = {
  search: {
    weight: 4,
    async run(walker) {
      const { pathname, searchParams } = walker.url;
      const text = walker.letters(searchParams.get("q") ? walker.pick([0, 0, 0, 1]) : walker.pick([1, 1, 2]));
      await typeOver(walker, "search", text);
      const shows = ({ address }) => address.split("?")[0] === pathname && (queryOf(address).get("q") ?? "") === text
        && queryOf(address).get("sort") === searchParams.get("sort");
      const afterError = async () => {
        assert.equal(walker.view.fields.search, text, "the search has lost its text");
        await walker.page.press("#search input", "Enter");
        assert.ok(await walker.expect({ shows }), "the search fails again");
      };
      return { shows, afterError };
    },
  },
  sort: {
    weight: 3,
    async run(walker) {
      const { pathname, searchParams } = walker.url;
      await click(walker, "#sort");
      return { shows: isAt(`${pathname}?q=${searchParams.get("q") ?? ""}&sort=${searchParams.get("sort") === "title" ? "age" : "title"}`) };
    },
  },
  open: {
    weight: 6,
    isPossible: ({ listed, openCard }) => listed.some(card => card !== openCard),
    async run(walker) {
      const { id } = walker.pick(walker.listed.filter(card => card !== walker.openCard));
      const query = new URLSearchParams([...walker.url.searchParams].filter(([, value]) => value));
      await click(walker, `#card-${id} a`);
      return { isLink: true, shows: isAt(`${walker.path}/cards/${id}${query.size ? `?${query}` : ""}`) };
    },
  },
  back: traverse(-1),
  forward: traverse(1),
};

/** @type {Record<string, Action>} */
export const ACTIONS = {
  ...MOVES,
  // A second move begins before the first has ended. Either may decide the address, and the page must agree with it.
  hurry: {
    weight: 3,
    // The address in between could end an editor.
    isPossible: walker => editorsOf(walker).length === 0 && walker.view.history.every(it => !it || it.sameDocument),
    async run(walker) {
      const names = [walker.choose(MOVES), walker.pick(["search", "sort"])];
      walker.note(`   ${names.join(", then ")}`);
      await MOVES[names[0]].run(walker);
      // The browser's error page has nothing to click.
      const hasLeft = Promise.withResolvers();
      const onLoad = () => hasLeft.resolve();
      walker.page.on("load", onLoad);
      await Promise.race([MOVES[names[1]].run(walker), hasLeft.promise]).finally(() => walker.page.off("load", onLoad));
      return { isLink: true, afterError: () => walker.page.press("#search input", "Enter") };
    },
  },
  reload: {
    weight: 1,
    async run({ page }) {
      await page.evaluate(() => location.reload()).catch(error => assert.match(error.message, /navigat/));
      return { loads: true };
    },
  },
  download: {
    weight: 1,
    async run(walker) {
      let cards;
      walker.page.once("download", async it => { cards = await it.failure() ?? (await json(await it.createReadStream())).cards; });
      const expected = JSON.stringify(walker.cards.toReversed().map(({ id, title, stage }) => ({ id, title, stage })));
      await click(walker, "#export");
      return { isDownload: true, shows: () => JSON.stringify(cards) === expected, afterError: async () => void walker.page.removeAllListeners("download") };
    },
  },
  type: {
    weight: 4,
    async run(walker) {
      const id = walker.pick(Object.keys(walker.fields).sort());
      const text = walker.letters(1 + walker.below(4));
      await type(walker, id, text);
      walker.fields[id] += text;
    },
  },
  // The user may begin the next title at once.
  add: {
    weight: 4,
    isPossible: ({ cards }) => cards.length < 12,
    async run(walker) {
      const [title, next] = [walker.title(), walker.letters(walker.below(4))];
      await typeOver(walker, "new-card", `${title}\n${next}`);
      walker.fields["new-card"] = title + next;
      return { write: `add ${title}`, fields: { "new-card": next } };
    },
  },
  // Another window adds a card, while the focus is on a card's button.
  other: {
    weight: 1,
    isPossible: ({ cards, listed }) => cards.length < 12 && listed.length > 0,
    async run(walker) {
      const button = `#card-${walker.pick(walker.listed).id} .row button`;
      await walker.page.focus(button);
      await walker.addAsOther();
      if (await walker.expect()) assert.equal(await walker.page.locator(`${button}:focus`).count(), 1, "the button has lost the focus");
    },
  },
  // Opens or closes the editor of a card.
  edit: {
    weight: 3,
    isPossible: ({ listed }) => listed.length > 0,
    async run(walker) {
      const { id, title } = walker.pick(walker.listed);
      await click(walker, `#card-${id} .row button`);
      return { fields: { [`card-${id}`]: `card-${id}` in walker.fields ? undefined : title } };
    },
  },
  rename: {
    weight: 8,
    isPossible: walker => editorsOf(walker).length > 0,
    async run(walker) {
      const [editor, title] = [walker.pick(editorsOf(walker)), walker.title()];
      await typeOver(walker, editor, `${title}\n`);
      walker.fields[editor] = title;
      return { write: `rename ${idOf(editor)} ${title}`, fields: { [editor]: undefined } };
    },
  },
  move: {
    weight: 4,
    isPossible: ({ openCard }) => openCard,
    async run(walker) {
      const { id, stage } = walker.openCard;
      const next = (stage + 1 + walker.below(2)) % 3;
      await click(walker, `#stages [phx-value-stage="${next}"]`);
      return { write: `move ${id} ${next}` };
    },
  },
  assign: {
    weight: 3,
    isPossible: ({ openCard }) => openCard,
    async run(walker) {
      const { id, isAssigned } = walker.openCard;
      // The team's only member is "walkerN".
      for (const [text, options] of isAssigned ? [] : [["wx", 0], ["wa", 1]]) {
        await typeOver(walker, "pane .picker", text);
        if (!await walker.expect({ shows: view => view.options === options })) return;
        assert.equal(await walker.page.inputValue(".picker input"), text, "the picker has lost its text");
      }
      await click(walker, isAssigned ? "#unassign" : ".picker button");
      return { write: `assign ${id} ${!isAssigned}` };
    },
  },
  close: {
    weight: 2,
    isPossible: hasPane,
    async run(walker) {
      await click(walker, "#close");
      return { isLink: true, shows: isAt(walker.path + walker.url.search) };
    },
  },
  delete: {
    weight: 3,
    isPossible: ({ openCard, cards }) => openCard && cards.length > 4,
    async run(walker) {
      await click(walker, "#delete");
      return { isLink: true, write: `delete ${walker.openCard.id}`, shows: isAt(walker.path + walker.url.search) };
    },
  },
};

// The live parts of a team's page. Each team has its own namespace, so all can use the same topic.
import { component, html, js, live, publish, refuse } from 'waxwing-client';
import { namespaceOf, waxwing } from './accounts.js';
import { isMember, sql, together } from './db.js';

export const STAGES = ['To do', 'Doing', 'Done'];
const TITLE_MAX = 80;

/** Refuses a page from before a removal that nodes may lack. The page then requests new tokens. */
export const unlessRemoved = (run) => async (call) => {
  const [removal] = await sql`
    SELECT 1 FROM removals WHERE owner = ${call.user} AND namespace = ${call.namespace}
    AND created >= ${call.info?.issued}`;
  return removal ? refuse('token_expired', 'reload the page') : run(call);
};

/** A page can stay open after its user has left the team, so each event that writes checks. */
export const forMembers = (run) => unlessRemoved(async (event) =>
  (await isMember(event.user, event.args.team)) ? run(event) : refuse('forbidden', 'members only'));

/** Runs statements, and publishes the message that renders the team's parts with this topic. */
export function change(team, topic, statements) {
  const options = { namespace: namespaceOf({ id: team }) };
  return together(async (sql, tx) => {
    await statements(sql, tx);
    if (tx) await publish(tx, topic, 'changed', {}, options);
    else await waxwing.publish(topic, {}, options).catch(console.error);
  });
}

/** Lists the users of a part's `track`. */
export const listPeople = (id, label, people) => html`
  <ul id="${id}" class="people" aria-label="${label}">
    ${people.map((it) => html`<li>${it.info.name}</li>`)}
  </ul>`;

const titleOf = (form) => (form.get('title') ?? '').trim();

function errorOf(title) {
  if (!title) return 'Write a title.';
  if ([...title].length > TITLE_MAX) return `Use at most ${TITLE_MAX} characters.`;
  return /\p{Cc}/u.test(title) ? 'Remove tabs and control characters.' : '';
}

/** The browser holds the typed text, and the state holds its error. */
export const newCard = live('new-card', {
  state: { error: '' },
  events: {
    check({ state, form, used, keepForm }) {
      state.error = used.includes('title') ? errorOf(titleOf(form)) : '';
      keepForm();
    },
    add: forMembers(async ({ args, state, user, form, keepForm }) => {
      const title = titleOf(form);
      state.error = errorOf(title);
      if (state.error) return keepForm();
      await change(args.team, 'board', (sql) => sql`
        INSERT INTO cards (team, author, title) VALUES (${args.team}, ${user}, ${title})`);
    }),
  },
  render: ({ state }) => html`
    <form id="new-card" phx-change="check" phx-submit="add">
      <div class="row">
        <input name="title" placeholder="What needs to be done?"
          aria-label="Title of a new card" aria-describedby="title-error"
          aria-invalid="${state.error ? 'true' : 'false'}" autocomplete="off">
        <button>Add card</button>
      </div>
      <p id="title-error" class="error" aria-live="polite">${state.error}</p>
    </form>`,
});

/** Members with the same search share a render, so a change costs one for each node. */
export const board = live('board', {
  shared: true,
  topics: ['board'],
  track: 'board',
  state: { q: '', sort: '' },
  url({ state, query }) {
    state.q = query.get('q')?.slice(0, TITLE_MAX) ?? '';
    state.sort = query.get('sort')?.slice(0, 10) ?? '';
  },
  events: {
    search({ form, patch }) {
      patch({ q: form.get('q') || null }, { merge: true, replace: true }); // The order stays.
    },
  },
  // Only components can call these.
  methods: {
    rename: forMembers(({ args: { team }, payload }) => change(team, 'board', (sql) => sql`
      UPDATE cards SET title = ${payload.title} WHERE id = ${payload.id} AND team = ${team}`)),
  },
  async render({ args: { team }, state: { q, sort }, people }) {
    const cards = await sql`
      SELECT cards.*, name FROM cards LEFT JOIN users ON users.id = assignee WHERE team = ${team}
      AND lower(title) LIKE lower(${`%${q.replace(/[%_!]/g, '!$&')}%`}) ESCAPE '!'
      ORDER BY CASE WHEN ${sort} = 'title' THEN lower(title) END, cards.id DESC LIMIT 300`;
    // A link to a card keeps the search and the order.
    const query = String(new URLSearchParams({ ...(q && { q }), ...(sort && { sort }) }));
    const row = (card) =>
      editor({ id: card.id, card, href: `/teams/${team}/cards/${card.id}${query && `?${query}`}` });
    const other = sort === 'title' ? 'age' : 'title';
    return html`
      ${listPeople('online', 'Online', people)}
      <form id="search" class="row" phx-change="search" phx-submit="search">
        <input type="search" name="q" value="${q}" maxlength="${TITLE_MAX}" phx-debounce="200"
          autocomplete="off" placeholder="Search" aria-label="Search">
        <a id="sort" data-phx-link="patch" data-phx-link-state="push"
          href="?${String(new URLSearchParams({ q, sort: other }))}">Sort by ${other}</a>
      </form>
      <div class="columns">${STAGES.map((name, stage) => html`
        <section class="column">
          <h2>${name}</h2>
          <ul>${cards.filter((it) => it.stage === stage).map(row)}</ul>
        </section>`)}
      </div>`;
  },
});

/** A card of the board, with a form for its title. The state of each row is its own. */
const editor = component('Editor', {
  state: { isOpen: false, error: '' },
  events: {
    toggle({ state }) {
      Object.assign(state, { isOpen: !state.isOpen, error: '' });
    },
    save({ args, state, form, keepForm, callParent }) {
      state.error = errorOf(titleOf(form));
      if (state.error) return keepForm();
      state.isOpen = false;
      callParent('rename', { id: args.id, title: titleOf(form) });
    },
  },
  render: ({ args: { card, href }, state, me }) => html`
    <li class="card" id="card-${card.id}">
      <a href="${href}">${card.title}</a>
      <div class="row">
        <span class="muted">${card.name}</span>
        <button class="quiet" phx-click="${me.toggle}">${state.isOpen ? 'Cancel' : 'Edit'}</button>
      </div>
      ${state.isOpen && html`
        <form id="${me}" phx-submit="${me.save}">
          <input name="title" value="${card.title}" autocomplete="off" aria-label="Title"
            phx-mounted="${js.focus()}">
          <p class="error" aria-live="polite">${state.error}</p>
          <button>Save</button>
        </form>`}
    </li>`,
});

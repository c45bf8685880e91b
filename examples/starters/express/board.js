// The live parts of a team's page. Each team has its own namespace, so all can use the same topic.
import { html, live, publish, refuse } from 'waxwing-client';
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

/** PostgreSQL refuses an id that is no integer. No card has the id 0. */
const idOf = (text) => (/^\d{1,9}$/.test(text) ? Number(text) : 0);

/** Runs a statement, and publishes the message that updates the team's open boards. */
export function changeCards(team, statement) {
  const options = { namespace: namespaceOf({ id: team }) };
  return together(async (sql, tx) => {
    await statement(sql);
    if (tx) await publish(tx, 'board', 'changed', {}, options);
    else await waxwing.publish('board', {}, options).catch(console.error);
  });
}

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
    // After a reconnect, the page sends its form again. An empty one is no mistake then.
    recover({ state, form, keepForm }) {
      state.error = form.get('title') ? errorOf(titleOf(form)) : '';
      keepForm();
    },
    add: forMembers(async ({ args, state, user, form, keepForm }) => {
      const title = titleOf(form);
      state.error = errorOf(title);
      if (state.error) return keepForm();
      await changeCards(args.team, (sql) => sql`
        INSERT INTO cards (team, author, title) VALUES (${args.team}, ${user}, ${title})`);
    }),
  },
  render: ({ state }) => html`
    <form id="new-card" phx-change="check" phx-submit="add" phx-auto-recover="recover">
      <div class="row">
        <input name="title" placeholder="What needs to be done?"
          aria-label="Title of a new card" aria-describedby="title-error"
          aria-invalid="${state.error ? 'true' : 'false'}" autocomplete="off">
        <button>Add card</button>
      </div>
      <p id="title-error" class="error" aria-live="polite">${state.error}</p>
    </form>`,
});

/** All members see the same board, so a change costs one render for each node. */
export const board = live('board', {
  shared: true,
  topics: ['board'],
  track: 'board',
  events: {
    move: forMembers(async ({ args, payload }) => {
      const [card, stage] = [idOf(payload.card), Number(payload.stage)];
      if (!STAGES[stage]) return refuse('invalid', 'no such column');
      await changeCards(args.team, (sql) => sql`
        UPDATE cards SET stage = ${stage} WHERE id = ${card} AND team = ${args.team}`);
    }),
    delete: forMembers(async ({ args, payload }) => {
      await changeCards(args.team, (sql) => sql`
        DELETE FROM cards WHERE id = ${idOf(payload.card)} AND team = ${args.team}`);
    }),
  },
  async render({ args, people }) {
    const cards = await sql`
      SELECT cards.*, name FROM cards JOIN users ON users.id = author
      WHERE team = ${args.team} ORDER BY cards.id DESC LIMIT 300`;
    return html`
      <ul id="online" aria-label="Online">${people.map((it) => html`<li>${it.info.name}</li>`)}</ul>
      <div class="columns">${STAGES.map((name, stage) => html`
        <section class="column">
          <h2>${name}</h2>
          <ul>${cards.filter((it) => it.stage === stage).map(card)}</ul>
        </section>`)}
      </div>`;
  },
});

function card({ id, title, name, stage }) {
  const move = (to, arrow) => STAGES[to] && html`
    <button class="quiet" phx-click="move" phx-value-card="${id}" phx-value-stage="${to}"
      aria-label="Move to ${STAGES[to]}">${arrow}</button>`;
  return html`
    <li class="card" id="card-${id}">${title}
      <div class="row">
        <span class="muted">${name}</span>${move(stage - 1, '←')}${move(stage + 1, '→')}
        <button class="quiet" phx-click="delete" phx-value-card="${id}"
          aria-label="Delete">×</button>
      </div>
    </li>`;
}

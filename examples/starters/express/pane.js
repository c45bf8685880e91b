// The open card, with the members who view it. The path of the page names the card.
import { html, live, refuse } from 'waxwing-client';
import { change, forMembers, listPeople, STAGES, unlessRemoved } from './board.js';
import { idOf, sql } from './db.js';
import { picker } from './picker.js';

function close({ args, query, navigate }) {
  navigate(`/teams/${args.team}${query.size ? `?${query}` : ''}`);
}

export const pane = live('pane', {
  topics: ['board'],
  track: ({ id }) => `card:${id}`,
  events: {
    close,
    move: forMembers(async ({ args: { team, id }, payload }) => {
      const stage = Number(payload.stage);
      if (!STAGES[stage]) return refuse('invalid', 'no such column');
      await change(team, 'board', (sql) => sql`
        UPDATE cards SET stage = ${stage} WHERE id = ${id} AND team = ${team}`);
    }),
    assign: forMembers(({ args: { team, id }, payload }) => change(team, 'board', (sql) => sql`
      UPDATE cards SET assignee =
        (SELECT member FROM members WHERE team = ${team} AND member = ${idOf(payload.id)})
      WHERE id = ${id} AND team = ${team}`)),
    delete: forMembers(async (event) => {
      const { team, id } = event.args;
      await change(team, 'board', (sql) => sql`
        DELETE FROM cards WHERE id = ${id} AND team = ${team}`);
      close(event);
    }),
  },
  render: unlessRemoved(async ({ args: { team, id }, people }) => {
    const [card] = await sql`
      SELECT cards.*, authors.name AS author_name, users.name AS assignee_name, photo_key
      FROM cards JOIN users authors ON authors.id = author LEFT JOIN users ON users.id = assignee
      LEFT JOIN profiles ON owner = assignee WHERE cards.id = ${id} AND team = ${team}`;
    const members = await sql`
      SELECT id, name FROM users JOIN members ON member = id WHERE team = ${team} ORDER BY id`;
    return html`
      <div class="panel">
        <div class="row">
          <h2>${card?.title ?? 'This card is gone.'}</h2>
          <button id="close" class="quiet" phx-click="close">Close</button>
        </div>
        ${card && html`
          <p class="muted">Added by ${card.author_name}</p>
          ${listPeople('viewers', 'Viewing this card', people)}
          <p id="stages">${STAGES.map((name, stage) => html`
            <button class="quiet" phx-click="move" phx-value-stage="${stage}"
              aria-pressed="${String(stage === card.stage)}">${name}</button>`)}
          </p>
          ${card.assignee && assignee(card)}
          ${picker({ label: 'Assign to', options: members, onChoose: 'assign' })}
          <button id="delete" class="quiet" phx-click="delete"
            data-confirm="Delete this card?">Delete</button>`}
      </div>`;
  }),
});

const assignee = ({ team, assignee_name: name, photo_key: key }) => html`
  <p class="row">
    <span id="assignee">
      ${key && html`<img class="photo" src="/teams/${team}/photos/${key}" alt="">`}${name}
    </span>
    <button id="unassign" class="quiet" phx-click="assign">Unassign</button>
  </p>`;

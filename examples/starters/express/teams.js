// Teams, their invitation links, and the page with the board.
import { randomUUID } from 'node:crypto';
import { Router } from 'express';
import { enqueue, html } from 'waxwing-client';
import { endAccess, namespaceOf, requireLogin } from './accounts.js';
import { assistant } from './assistant.js';
import { board, newCard } from './board.js';
import { idOf, sql, teamsOf, together } from './db.js';
import { welcome } from './jobs.js';
import { pane } from './pane.js';
import { profile } from './profile.js';
import { report } from './report.js';
import { fail, field, form, page, panel } from './views.js';

export const teams = Router();
const NO_CARD = html`<p class="muted">Click a card to open it here.</p>`;

async function requireMember(req, res, next) {
  req.team = (await teamsOf(req.user.id)).find(({ id }) => String(id) === req.params.id);
  if (req.team) next();
  else fail(res, 404, 'You are not in this team', 'Ask a member for the invitation link.');
}

async function requireInvitation(req, res, next) {
  [req.team] = await sql`SELECT * FROM teams WHERE invitation = ${req.params.code}`;
  if (req.team) next();
  else fail(res, 404, 'This invitation is not valid', 'Ask a member for the current link.');
}

async function showTeams(req, res, error = '') {
  const link = ({ id, name }) => html`<li><a href="/teams/${id}">${name}</a></li>`;
  const links = (await teamsOf(req.user.id)).map(link);
  res.status(error ? 422 : 200).send(panel(req, 'Your teams', html`
    ${links.length === 0 && html`<p class="muted">Create a team, or open an invitation link.</p>`}
    <ul class="teams">${links}</ul>
    ${form(req, '/', html`
      <div class="row">
        <input name="team" value="${field(req, 'team')}" required
          placeholder="New team" aria-label="Name of a new team">
        <button id="create-team">Create</button>
      </div>
      ${error && html`<p class="error" role="alert">${error}</p>`}`)}`));
}

teams.get('/', requireLogin, (req, res) => showTeams(req, res));
teams.post('/', requireLogin, async (req, res) => {
  const name = field(req, 'team').trim();
  if (!/^\P{Cc}{1,60}$/u.test(name)) return showTeams(req, res, 'Use 1 to 60 characters.');
  let team;
  await together(async (sql) => {
    // With this lock, the requests of a double click take turns, and share a team.
    await sql`UPDATE users SET name = name WHERE id = ${req.user.id}`;
    [team] = await sql`
      SELECT id FROM teams JOIN members ON team = id
      WHERE name = ${name} AND id IN (SELECT team FROM members WHERE member = ${req.user.id})
      GROUP BY id HAVING count(*) = 1`;
    if (team) return;
    [team] = await sql`
      INSERT INTO teams (name, invitation) VALUES (${name}, ${randomUUID()}) RETURNING id`;
    await sql`INSERT INTO members VALUES (${req.user.id}, ${team.id})`;
  });
  res.redirect(`/teams/${team.id}`);
});

teams.use('/teams/:id', requireLogin, requireMember);

// The board, perhaps with an open card. An open page gets its next tokens from this view.
teams.get('/teams/:id{/cards/:card}', async (req, res) => {
  const { user, team, query, params: { card } } = req;
  const options = { namespace: namespaceOf(team), info: { name: user.name, issued: Date.now() } };
  const show = (part, args) => part(user.id, { team: team.id, ...args }, { ...options, query });
  const invitation = new URL(`/invite/${team.invitation}`, process.env.APP_URL);
  // Turbo follows the links of the workspace, and keeps the permanent element with its parts.
  res.send(page(req, team.name, html`
    <div class="row">
      <h1>${team.name}</h1>
      <form action="/teams/${team.id}/export">
        <button id="export" class="quiet">Export</button>
      </form>
      ${form(req, `/teams/${team.id}/leave`, html`<button id="leave-team" class="quiet"
        onclick="return confirm('Leave this team? Without a member, its board is lost.')"
        >Leave team</button>`)}
    </div>
    <div class="workspace" data-turbo="true">
      <div id="team-${team.id}" data-turbo-permanent>
        ${await Promise.all([newCard, board, report, profile, assistant].map((it) => show(it)))}
      </div>
      <aside id="pane">${card ? await show(pane, { id: idOf(card) }) : NO_CARD}</aside>
    </div>
    <p class="muted">Invite others: <a id="invite" href="${invitation}">${invitation}</a></p>`));
});

teams.get('/teams/:id/export', async (req, res) => {
  const cards = await sql`
    SELECT id, title, stage FROM cards WHERE team = ${req.team.id} ORDER BY id`;
  res.attachment('cards.json').json({ cards });
});

// A private file. The upload has checked that it is a PNG or a JPEG.
teams.get('/teams/:id/photos/:key', async (req, res, next) => {
  const [row] = await sql`
    SELECT photo, photo_type FROM profiles JOIN members ON member = owner
    WHERE team = ${req.team.id} AND photo_key = ${req.params.key}`;
  if (!row) return next();
  res.type(row.photo_type).set('x-content-type-options', 'nosniff').send(Buffer.from(row.photo));
});

teams.post('/teams/:id/leave', async (req, res) => {
  await endAccess(req.user, [namespaceOf(req.team)], async (sql) => {
    await sql`DELETE FROM members WHERE member = ${req.user.id} AND team = ${req.team.id}`;
    // The user knows the old link.
    await sql`UPDATE teams SET invitation = ${randomUUID()} WHERE id = ${req.team.id}`;
  });
  res.redirect('/');
});

teams.get('/invite/:code', requireLogin, requireInvitation, (req, res) => {
  res.send(panel(req, `Join ${req.team.name}`, form(req, req.path, html`
    <p>Members see and change the board of this team.</p>
    <button id="join-team">Join team</button>`)));
});
teams.post('/invite/:code', requireLogin, requireInvitation, async (req, res) => {
  const [user, team] = [req.user, req.team.id];
  await together(async (sql, tx) => {
    const [added] = await sql`
      INSERT INTO members VALUES (${user.id}, ${team}) ON CONFLICT DO NOTHING RETURNING team`;
    if (!added) return;
    if (tx) await enqueue(tx, 'default', 'welcome', { team, user });
    else await welcome({ team, user });
  });
  res.redirect(`/teams/${team}`);
});

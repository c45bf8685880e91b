// Teams, their invitation links, and the page with the board.
import { randomUUID } from 'node:crypto';
import { Router } from 'express';
import { enqueue, html } from 'waxwing-client';
import { endAccess, namespaceOf, requireLogin } from './accounts.js';
import { assistant, newestAnswer } from './assistant.js';
import { board, newCard } from './board.js';
import { sql, teamsOf, together } from './db.js';
import { welcome } from './jobs.js';
import { profile } from './profile.js';
import { report, reportOf } from './report.js';
import { fail, field, form, page, panel } from './views.js';

export const teams = Router();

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
  const [team] = await sql`
    INSERT INTO teams (name, invitation) VALUES (${name}, ${randomUUID()}) RETURNING id`;
  await sql`INSERT INTO members VALUES (${req.user.id}, ${team.id})`;
  res.redirect(`/teams/${team.id}`);
});

// This view decides who gets the tokens of the parts. Open pages request it again for new ones.
teams.get('/teams/:id', requireLogin, requireMember, async (req, res) => {
  const { user, team } = req;
  const options = { namespace: namespaceOf(team), info: { name: user.name, issued: Date.now() } };
  const { job } = await reportOf(team.id);
  const answer = await newestAnswer(user.id, team.id);
  const invitation = new URL(`/invite/${team.invitation}`, process.env.APP_URL);
  const leave = html`<button id="leave-team" class="quiet">Leave team</button>`;
  res.send(page(req, team.name, html`
    <div class="row"><h1>${team.name}</h1>${form(req, `/teams/${team.id}/leave`, leave)}</div>
    ${await newCard(user.id, { team: team.id }, options)}
    ${await board(user.id, { team: team.id }, options)}
    ${await report(user.id, { team: team.id }, { ...options, state: { job } })}
    ${await profile(user.id, { team: team.id }, options)}
    ${await assistant(user.id, { team: team.id }, { ...options, state: { answer } })}
    <p class="muted">Invite others: <a id="invite" href="${invitation}">${invitation}</a></p>`));
});

teams.post('/teams/:id/leave', requireLogin, requireMember, async (req, res) => {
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

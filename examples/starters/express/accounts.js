// Sign-up, login and logout. A signed cookie names the session, and the database decides whether it
// is valid, so a copy of the cookie is useless after a logout.
import { randomUUID, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { Router } from 'express';
import { html, http } from 'waxwing-client';
import { sql, teamsOf, together } from './db.js';
import { fail, field, form, panel } from './views.js';

export const SESSION_MS = 14 * 24 * 60 * 60 * 1000;
export const accounts = Router();
export const waxwing = http();
export const namespaceOf = (team) => `team-${team.id}`;

const hashOf = (password, salt) =>
  promisify(scrypt)(password.normalize('NFKC'), salt, 32, { N: 2 ** 14, r: 8, p: 5 });

/** Takes the same time if the user does not exist. */
export async function hasPassword(user, password) {
  const hash = await hashOf(password, user?.salt ?? '');
  return Boolean(user) && timingSafeEqual(hash, Buffer.from(user.hash, 'hex'));
}

/** Finds the user of each request, and refuses forms from other sites. */
accounts.use(async (req, res, next) => {
  req.session.csrf ??= randomUUID();
  [req.user] = await sql`
    SELECT users.id, name FROM sessions JOIN users ON users.id = owner
    WHERE sessions.id = ${req.session.id} AND expires > ${Date.now()}`;
  res.set({ 'cache-control': 'no-store', 'x-frame-options': 'DENY' });
  if (['GET', 'HEAD'].includes(req.method) || field(req, 'csrf') === req.session.csrf) next();
  else fail(res, 403, 'This form has expired', 'Go back, reload the page, and try again.');
});

export function requireLogin(req, res, next) {
  if (req.user) next();
  else res.redirect(`/login?next=${encodeURIComponent(req.method === 'GET' ? req.path : '/')}`);
}

/**
 * Runs a statement that ends a user's access, and ends the user's open parts in these namespaces.
 * The removals commit with the statement, and stay in the database until all nodes confirm them.
 */
export async function endAccess(user, namespaces, statement) {
  const [now, removals] = [Date.now(), []];
  await together(async (sql) => {
    for (const namespace of namespaces) {
      // `repeatRemovals` leaves 5 seconds to this request.
      removals.push(...await sql`
        INSERT INTO removals (owner, namespace, created, due)
        VALUES (${user.id}, ${namespace}, ${now}, ${now + 5000}) RETURNING *`);
    }
    await statement(sql);
  });
  await Promise.all(removals.map(sendRemoval));
}

export async function repeatRemovals() {
  const due = await sql`SELECT * FROM removals WHERE due <= ${Date.now()} ORDER BY due LIMIT 20`;
  await Promise.all(due.map(sendRemoval));
}

async function sendRemoval({ id, owner, namespace, created }) {
  let pause = 0;
  try {
    const nodes = await waxwing.remove(owner, undefined, { namespace });
    if (nodes.length === 0) return await sql`DELETE FROM removals WHERE id = ${id}`;
    console.warn(`${nodes} have not confirmed the removal of user ${owner} from ${namespace}`);
    // Each removal makes the user's newer pages reconnect, so the pauses double.
    pause = 10_000 + Date.now() - Number(created);
  } catch (error) {
    console.error(`the removal of user ${owner} from ${namespace} waits: ${error.message}`);
  }
  await sql`UPDATE removals SET due = ${Date.now() + pause} WHERE id = ${id}`;
}

async function logOut({ user, session }) {
  // Parts without a namespace are in 'default'. Add each further namespace that you use.
  const namespaces = ['default', ...(await teamsOf(user.id)).map(namespaceOf)];
  await endAccess(user, namespaces, (sql) => sql`DELETE FROM sessions WHERE id = ${session.id}`);
}

/** Where to go after the login. Only plain paths count, so a link can't lead to another site. */
const nextOf = (req) => /^(\/[\w-]+)+$/.exec(req.query.next)?.[0] ?? '/';

function showForm(req, res, isNew, error = '') {
  const [title, other] = isNew ? ['Sign up', 'Log in'] : ['Log in', 'Sign up'];
  res.status(error ? 422 : 200).send(panel(req, title, form(req, `?next=${nextOf(req)}`, html`
    <label>Name <input name="username" value="${field(req, 'username')}" required autofocus
      autocomplete="username" autocapitalize="none"></label>
    <label>Password <input name="password" type="password" required
      autocomplete="${isNew ? 'new-password' : 'current-password'}"></label>
    ${error && html`<p class="error" role="alert">${error}</p>`}
    <div class="row">
      <button>${title}</button>
      <a href="${isNew ? '/login' : '/signup'}?next=${nextOf(req)}">${other} instead</a>
    </div>`)));
}

async function logIn(req, res, user) {
  if (req.user) await logOut(req);
  await sql`DELETE FROM sessions WHERE expires < ${Date.now()}`;
  req.session = { id: randomUUID(), csrf: randomUUID() };
  const expires = Date.now() + SESSION_MS;
  await sql`INSERT INTO sessions VALUES (${req.session.id}, ${user.id}, ${expires})`;
  res.redirect(nextOf(req));
}

accounts.get('/signup', (req, res) => showForm(req, res, true));
accounts.post('/signup', async (req, res) => {
  const [name, password] = [field(req, 'username').trim(), field(req, 'password')];
  const reject = (error) => showForm(req, res, true, error);
  if (!/^[\w.@-]{1,40}$/.test(name)) return reject('Use a name with 1 to 40 of a-z, 0-9 and ._@-');
  if (password.length < 8) return reject('Use a password with at least 8 characters.');
  const salt = randomUUID();
  const hash = (await hashOf(password, salt)).toString('hex');
  const [user] = await sql`
    INSERT INTO users (name, salt, hash) VALUES (${name}, ${salt}, ${hash})
    ON CONFLICT DO NOTHING RETURNING id`;
  return user ? logIn(req, res, user) : reject('This name is taken. Choose another one.');
});

accounts.get('/login', (req, res) => showForm(req, res, false));
accounts.post('/login', async (req, res) => {
  const name = field(req, 'username').trim();
  const [user] = await sql`SELECT * FROM users WHERE lower(name) = lower(${name})`;
  if (await hasPassword(user, field(req, 'password'))) await logIn(req, res, user);
  else showForm(req, res, false, 'The name or the password is wrong.');
});

accounts.post('/logout', requireLogin, async (req, res) => {
  await logOut(req);
  res.redirect('/login');
});

// Sign-up, login and logout. A signed cookie names the session, and the database decides whether it
// is valid, so a copy of the cookie is useless after a logout.
import { randomUUID, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { Router } from 'express';
import { html, http } from 'waxwing-client';
import { sql, teamsOf } from './db.js';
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

/** Ends the user's parts in these namespaces. End the access first, or pages get new tokens. */
export async function disconnect(res, user, namespaces, nextPage) {
  const remove = (namespace) => waxwing.remove(user.id, undefined, { namespace });
  try {
    const unconfirmed = (await Promise.all(namespaces.map(remove))).flat();
    if (unconfirmed.length > 0) console.warn('These nodes apply a removal later:', unconfirmed);
    res.redirect(nextPage);
  } catch (error) {
    console.error(error);
    fail(res, 503, 'Close your other windows', 'You have left, but open boards can stay live.');
  }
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
  await sql`DELETE FROM sessions WHERE id = ${req.session.id} OR expires < ${Date.now()}`;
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
  await sql`DELETE FROM sessions WHERE id = ${req.session.id}`;
  const { user } = req;
  req.user = undefined;
  // Parts without a namespace are in 'default'. Add each further namespace that you use.
  const namespaces = ['default', ...(await teamsOf(user.id)).map(namespaceOf)];
  await disconnect(res, user, namespaces, '/login');
});

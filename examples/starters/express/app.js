import { fileURLToPath } from 'node:url';
import cookieSession from 'cookie-session';
import express from 'express';
import { configureUploads, liveHandler, uploadHandler } from 'waxwing-client';
import { accounts, SESSION_MS } from './accounts.js';
import { assistant } from './assistant.js';
import { board, newCard } from './board.js';
import { jobs } from './jobs.js';
import { pane } from './pane.js';
import { profile } from './profile.js';
import { report } from './report.js';
import { teams } from './teams.js';
import { storage } from './uploads.js';
import { fail } from './views.js';

for (const name of ['APP_URL', 'SECRET_KEY', 'WAXWING_APP']) {
  if (!process.env[name]) throw new Error(`${name} is not set. Set it, or start with ./dev.`);
}
const TURBO = fileURLToPath(import.meta.resolve('@hotwired/turbo/dist/turbo.es2017-esm.js'));
const secret = process.env.SECRET_KEY;
configureUploads({ storage });

export const app = express();
// Behind a proxy with HTTPS, this makes the cookie secure.
app.set('trust proxy', 1);
app.get('/healthz', (req, res) => res.send('ok'));
// These two routes check signatures, so they need no session. They come before all body parsers.
app.post('/waxwing', liveHandler(board, newCard, pane, report, profile, assistant, jobs));
app.post('/waxwing/upload', uploadHandler());
app.use(express.static(fileURLToPath(new URL('public', import.meta.url))));
app.get('/turbo.js', (req, res) => res.sendFile(TURBO, { dotfiles: 'allow' }));
app.use(cookieSession({ name: 'waxwing_starter', secret, sameSite: 'lax', maxAge: SESSION_MS }));
app.use(express.urlencoded(), accounts, teams);
app.use((req, res) => fail(res, 404, 'There is no such page', 'Check the address.'));

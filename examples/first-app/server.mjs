// An Express application. It shows who has the page open.
import { randomInt } from 'node:crypto';
import express from 'express';
import { http } from 'waxwing-client';

const waxwing = http(); // reads WAXWING_APP from the environment, or from .env
const app = express();
app.get('/', (request, response) => response.sendFile('page.html', { root: '.' }));
app.get('/waxwing.js', (request, response) => {
  response.redirect(`${waxwing.pagesUrl}/v1/waxwing.js`);
});
app.get('/waxwing-token', async (request, response) => {
  const user = `guest-${randomInt(10_000)}`; // with accounts: the user's id
  await waxwing.publish('room:1', { user }, { event: 'login' });
  response.send(waxwing.token({ user, subscribe: 'room:1', presence: 'room:1' }));
});
app.listen(8000, '127.0.0.1');

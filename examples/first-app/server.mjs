// An Express application. It shows who has the page open, using a Waxwing cluster.
import { randomInt } from 'node:crypto';
import express from 'express';
import { token } from 'waxwing-client';

const issuer = { issuer: 'development', secret: 'waxwing-development-secret-known-to-everybody' };

// If your application has accounts, return the name of the user who is logged in.
function userOf(request, response) {
  const known = request.headers.cookie?.match(/user=([\w-]+)/)?.[1];
  const name = known ?? `guest-${randomInt(10_000)}`;
  response.cookie('user', name, { httpOnly: true });
  return name;
}

const app = express();
app.get('/', (request, response) => response.sendFile('page.html', { root: '.' }));
app.get('/waxwing-token', (request, response) => {
  const user = userOf(request, response);
  response.type('text').send(token({ ...issuer, user, subscribe: 'room:1', presence: 'room:1' }));
});
app.use('/modules', express.static('node_modules'));
app.listen(8000, '127.0.0.1', () => console.log('http://127.0.0.1:8000'));

// A dashboard of 300 pumps, each with two readings a second. `/` shows them with a topic for each
// pump, and `/live` with one live part.
import express from 'express';
import { html, http, live, liveHandler, liveScript } from 'waxwing-client';
import { PUMPS, tile } from './public/tile.mjs';
import { simulate } from './simulate.mjs';

const waxwing = http(); // reads WAXWING_APP from the environment, or from .env
const readings = new Map(); // the last readings of each pump; your database would have them

simulate(PUMPS, (batch) => {
  for (const [pump, reading] of batch) {
    readings.set(pump, [...(readings.get(pump) ?? []).slice(-23), reading]);
  }
  const values = batch.map(([pump, reading]) => ({ topic: `pump:${pump}`, data: reading }));
  waxwing.publishMany([...values, { topic: 'plant', data: {} }]).catch(console.error);
});

const plant = live('plant', {
  shared: true, // all viewers see the same HTML, so they share each render
  topics: () => ['plant'],
  render: () => html`${PUMPS.map((pump) => tile(html, pump, readings.get(pump) ?? []))}`,
});

const app = express();
app.use(express.static('public'));
app.get('/waxwing.js', (_, response) => response.redirect(`${waxwing.pagesUrl}/v1/waxwing.js`));
// Check the user's login in these two routes.
app.get('/waxwing-token', (_, response) => response.send(waxwing.token({ subscribe: 'pump:*' })));
app.get('/live', async (_, response) => {
  const head = html`<!doctype html><meta charset="utf-8"><title>Pumps</title>
    <link rel="stylesheet" href="style.css">${liveScript()}`;
  response.send(`${head}<h1>Pumps</h1>${await plant()}`);
});
app.post('/waxwing', liveHandler(plant));
app.listen(process.env.PORT ?? 8000, '127.0.0.1');

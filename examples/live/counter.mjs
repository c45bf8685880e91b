import express from 'express';
import { html, live, liveHandler, liveScript } from 'waxwing-client';

const counter = live('counter', {
  state: { count: 0 },
  events: { add: ({ state }) => (state.count += 1) },
  render: ({ state }) => html`<button phx-click="add">${state.count}</button>`,
});
const app = express();
app.get('/', async (req, res) => res.send(`<!doctype html>${liveScript()}${await counter()}`));
app.post('/waxwing', liveHandler(counter));
app.listen(8000, '127.0.0.1');

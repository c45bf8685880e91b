// An auction that ends 10 seconds after its last bid. Open http://localhost:8000/?user=ann
// It needs the packages express and waxwing-client. In this folder, run
// `waxwing init && waxwing dev --database`, and then `node auction.mjs`.
import express from 'express';
import { html, http, live, liveHandler, liveScript, refuse, stateful } from 'waxwing-client';

const SECONDS = 10;
const FIRST = { price: 0, bidder: null, isSold: false };

const auction = stateful('auction:*', {
  state: FIRST,
  backendEvents: {
    bid({ state, payload: { amount }, user, timer, publish }) {
      if (state.isSold) return refuse('sold', 'The auction has ended.');
      if (!Number.isSafeInteger(amount) || amount <= state.price) {
        return refuse('too_low', `Bid at least ${state.price + 1}.`);
      }
      Object.assign(state, { price: amount, bidder: user });
      timer('end', SECONDS); // replaces the timer of the last bid
      publish('changed');
    },
  },
  timers: {
    end({ state, publish }) {
      state.isSold = true;
      publish('changed');
    },
  },
});

const waxwing = http();
const lot = live('lot', {
  state: { error: '' },
  topics: ({ topic }) => [topic],
  events: {
    async bid({ args, state, form, user }) {
      const amount = Number(form.get('amount'));
      const { status, response } = await waxwing.send(args.topic, 'bid', { amount }, { user });
      state.error = status === 'error' ? response.message : '';
    },
  },
  async render({ args, state }) {
    const { price, bidder, isSold } = (await waxwing.state(args.topic)).state ?? FIRST;
    if (isSold) return html`<h1>Sold to ${bidder} for ${price}</h1>`;
    return html`<h1>${bidder ? `${bidder} bids ${price}` : 'No bids yet'}</h1>
      <form phx-submit="bid">
        <input name="amount" type="number" aria-label="Amount" required> <button>Bid</button>
      </form>
      <p role="alert">${state.error}</p>`;
  },
});

const app = express();
app.get('/', async (req, res) => {
  const user = String(req.query.user || 'guest'); // a real application takes it from the login
  const topic = `auction:${req.query.lot || 1}`;
  res.send(`<!doctype html>${liveScript()}${await lot(user, { topic })}`);
});
app.post('/waxwing', liveHandler(lot, auction));
app.listen(8000, '127.0.0.1', () => console.log('http://localhost:8000/?user=ann'));

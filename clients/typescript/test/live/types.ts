// An application in TypeScript. `live.test.mjs` checks its types, and does not run it.
import { createServer } from 'node:http';
import { html, live, liveHandler, refuse, Routes } from 'waxwing-client';

const counter = live('counter', {
  state: { count: 0 },
  events: {
    add: ({ state, user }) => (user ? (state.count += 1) : refuse('login')),
    // @ts-expect-error The state has no such name.
    misspell: ({ state }) => state.cuont,
  },
  render: ({ state }) => html`${state.count.toFixed()}`,
});
const board = live('board', {
  topics: ({ team }: { team: number }) => [`team:${team}`],
  render: async ({ args, redirect }) => (args.team > 0 ? html`${args.team}` : redirect('/')),
});

createServer(liveHandler(counter, board, new Routes()));
export const POST: (request: Request) => Promise<Response> = liveHandler(counter, { app: '' });
export const count: number = (await counter.test('ann')).state.count;
// @ts-expect-error The team is a number.
await board('ann', { team: '7' });

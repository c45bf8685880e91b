// An application in TypeScript. `live.test.mjs` checks its types, and does not run it.
import { createServer } from 'node:http';
import { component, handler, html, js, live, liveHandler, refuse, Routes, stateful } from 'waxwing-client';
import type { StateCall } from 'waxwing-client';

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

const editor = component('Editor', {
  state: { isOpen: false },
  events: { open: ({ state, callParent }) => (state.isOpen ? callParent('close') : undefined) },
  render: ({ me }) => html`${js.toggle(`#${me}`).push(me.open)}`,
});
// @ts-expect-error The component has no such event.
component('Wrong', { events: { open() {} }, render: ({ me }) => html`${me.opne}` });
live('list', { render: () => html`${editor({ id: 7, title: 'Plan' }, { state: { isOpen: true } })}` });

createServer(liveHandler(counter, board, new Routes()));
export const POST: (request: Request) => Promise<Response> = liveHandler(counter, { app: '' });
export const count: number = (await counter.test('ann')).state.count;
// @ts-expect-error The team is a number.
await board('ann', { team: '7' });

const game = stateful('game:*', {
  state: { moves: 0 },
  events: { move: ({ state, timer }) => timer('idle', (state.moves += 1)) },
  // @ts-expect-error The state has no such name.
  timers: { idle: ({ state }) => state.mvoes },
});
createServer(liveHandler(counter, game));
export const moves: number = game.test('game:1').state.moves;
handler(({ state }: StateCall<{ moves: number }>) => ({
  state: { moves: (state?.moves ?? 0) + 1 },
  effects: [{ type: 'timer', event: 'idle', after: '30s' }],
}));
// A function without a type receives a `Call`, and has only its effects.
handler('', async (call) => ({ effects: [{ type: 'push', event: call.client, payload: {} }] }));
// @ts-expect-error Only topics with state have timers.
handler((call) => ({ effects: [{ type: 'timer', event: call.type, after: 1 }] }));
new Routes().job('mail', 'sent', () => ({ effects: [{ type: 'send', topic: 'a', event: 'b' }] }));

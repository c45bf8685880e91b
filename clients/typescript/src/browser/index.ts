/**
 * Rooms for web pages and React Native: messages, and who is online.
 *
 *     const client = connect('ws://127.0.0.1:7404', { token: () => fetch('/token') });
 *     const room = client.join('room:1', { presence: { seat: 'n' } });
 *     room.on('typing', ({ user }) => console.log(`${user} is typing`));
 *     room.onPeople((people) => console.log(people.map(({ key }) => key)));
 *     await room.send('typing', { user: 'ann' });
 *
 * The package contains phoenix.js. `Client` owns the connection, and `SharedChannel` is a topic on it,
 * with one `Holder` for each `Room`. `Tokens` keeps a valid token, `Position` knows which messages a
 * page has, `Outbox` repeats its events, `Failover` chooses the address, and `Outage` explains why no
 * node answers.
 */
export type { Address } from './address.js';
export { connect, type Client, type ConnectOptions } from './client.js';
export { WaxwingError, type HandlerResponse } from './errors.js';
export type { RoomState } from './holder.js';
export type { JoinOptions } from './join.js';
export type { Gap, Message } from './message.js';
export type { PeopleChange, Person } from './people.js';
export type { AnyEvents, Room } from './room.js';
export type { AppStorage } from './storage.js';
export type { TokenSource } from './source.js';

import type { Client } from './node/client.js';
import type { ConnectOptions } from './node/settings.js';
import { clientArguments } from './options.js';
import { runtime } from './runtime.js';

export type { AppOptions } from './app.js';
export { batchTopic, jobTopic } from './batches.js';
export type { Batch, BatchOptions, NewJob } from './batches.js';
export { followTenant } from './call-namespace.js';
export { WaxwingError } from './errors.js';
export { refuse } from './http/calls.js';
export type { Answer, Call, Decide, Effect, MemberCall, OccupancyCall } from './http/calls.js';
export { expressHandler, handler } from './http/handler.js';
export type { HandlerArguments } from './http/handler.js';
export { http } from './http/http.js';
export type { History, Http, HttpOptions, HttpPublishOptions, NewMessage, TenantOptions } from './http/http.js';
export { Routes } from './http/routes.js';
export { literal, token } from './http/token.js';
export type { TokenOptions } from './http/token.js';
export type { JobAnswer, JobCall, JobEffect, JobOptions, RunJob, SendEffect } from './jobs.js';
export type { RunningJob, StoredJob } from './jobs.js';
export { js } from './live/commands.js';
export type { Commands, CommandTarget } from './live/commands.js';
export { component } from './live/component.js';
export type { LiveComponent } from './live/component.js';
export { html, rawHtml } from './live/html.js';
export type { Html } from './live/html.js';
export { live, liveHandler, liveScript, uploadHandler } from './live/live.js';
export type { LiveHandler, LivePart } from './live/live.js';
export type { LiveAnswer, LiveContext, LiveDefinition, LiveEvent } from './live/model.js';
export type { LiveFields, LiveOptions, LivePerson, LiveRender, LiveUser } from './live/model.js';
export type { ComponentDefinition, ComponentEvent, Me } from './live/model.js';
export type { LiveFile, UploadLimits, UploadStorage } from './live/model.js';
export { capturePieces, output, putRow, removeRow, startWork } from './live/pieces.js';
export type { CapturedPieces, Output, PieceOptions } from './live/pieces.js';
export type { TestPage } from './live/testing.js';
export { cleanUploads, configureUploads, diskStorage } from './live/uploads.js';
export { Message } from './model.js';
export type { Data, Gap, Json, Person, PersonEvent, Presence, Published } from './model.js';
export type { Client, JoinOptions, PublishOptions, SubscribeOptions } from './node/client.js';
export type { GroupOptions, Reply, RequestOptions, ServeOptions } from './node/client.js';
export type { Lease, LeaseOptions } from './node/lease.js';
export type { Member } from './node/member.js';
export type { Room } from './node/room.js';
export type { Responder, Service } from './node/service.js';
export type { ConnectionEvent, ConnectOptions } from './node/settings.js';
export type { Subscription } from './node/subscription.js';
export type { Tracked } from './node/tracked.js';
export type { RemoveOptions } from './removal.js';
export { addToBatch, enqueue, enqueueBatch, publish, send } from './sql.js';
export type { OrmTransaction, Transaction } from './sql.js';
export type { HttpSendOptions, SendOptions, SentEvent } from './state.js';
export type { StateAnswer, StateCall, StateEffect } from './state.js';
export type { StatefulDefinition, StatefulEvent, StatefulJoin } from './stateful/model.js';
export { stateful } from './stateful/stateful.js';
export type { Stateful } from './stateful/stateful.js';
export type { TestTopic } from './stateful/testing.js';
export { supervise, work } from './work.js';
export type { SuperviseOptions, WorkOptions } from './work.js';

/**
 * Connects over gRPC, learns the addresses of the other nodes, and stays connected. With the variable
 * `WAXWING_APP`, it needs no argument. Addresses such as `127.0.0.1:7400`, or the variable
 * `WAXWING_NODES`, replace those of the app.
 *
 *     const client = await connect();
 */
export async function connect(
  ...args: [...addresses: string[], options: ConnectOptions] | string[]
): Promise<Client> {
  const [addresses, options] = clientArguments('connect', args);
  return (await runtime.loadClient()).connect(addresses, options);
}

// Written by `npm run proto` from the files in proto/waxwing/v1. Do not change it by hand.
/* eslint-disable */
import { EMPTY, readBytes, readEntry, toNumber, writeMap, type DeepPartial, type Method, type Reader, type Writer } from './wire.js';

/** Requests and answers, by method. */
export interface Calls {
  open: [ClientFrame, ServerFrame];
  history: [HistoryRequest, HistoryResponse];
  list: [ListRequest, ListResponse];
  acquireLease: [AcquireLeaseRequest, AcquireLeaseResponse];
  renewLease: [RenewLeaseRequest, RenewLeaseResponse];
  releaseLease: [ReleaseLeaseRequest, ReleaseLeaseResponse];
  removeUser: [RemoveUserRequest, RemoveUserResponse];
}

export const methods: { [Name in keyof Calls]: Method<Calls[Name][0], Calls[Name][1]> } = {
  open: { path: '/waxwing.v1.Session/Open', write: writeClientFrame, read: readServerFrame },
  history: { path: '/waxwing.v1.PubSub/History', write: writeHistoryRequest, read: readHistoryResponse },
  list: { path: '/waxwing.v1.Presence/List', write: writeListRequest, read: readListResponse },
  acquireLease: { path: '/waxwing.v1.Control/AcquireLease', write: writeAcquireLeaseRequest, read: readAcquireLeaseResponse },
  renewLease: { path: '/waxwing.v1.Control/RenewLease', write: writeRenewLeaseRequest, read: readRenewLeaseResponse },
  releaseLease: { path: '/waxwing.v1.Control/ReleaseLease', write: writeReleaseLeaseRequest, read: readReleaseLeaseResponse },
  removeUser: { path: '/waxwing.v1.Control/RemoveUser', write: writeRemoveUserRequest, read: readRemoveUserResponse },
};

export interface ClientFrame {
  requests: Request[];
}

export interface HistoryRequest {
  topic: string;
  since: string;
  limit: number;
}

export interface ListRequest {
  topic: string;
  key: string;
  limit: number;
  page: string;
}

export interface AcquireLeaseRequest {
  name: string;
  ttl: Duration | null;
  session: Buffer;
  owner: Buffer;
  note: string;
  wait: Duration | null;
}

export interface RenewLeaseRequest {
  name: string;
  session: Buffer;
  owner: Buffer;
  token: number;
  ttl: Duration | null;
}

export interface ReleaseLeaseRequest {
  name: string;
  session: Buffer;
  owner: Buffer;
  token: number;
}

export interface RemoveUserRequest {
  user: string;
  topic?: string;
  refuseFor: Duration | null;
}

export interface Request {
  id: number;
  hello?: Hello;
  subscribe?: SubscribeRequest;
  unsubscribe?: SubscribeRequest;
  publish?: PublishRequest;
  track?: TrackRequest;
  update?: TrackRequest;
  untrack?: UntrackRequest;
  watch?: WatchRequest;
  unwatch?: WatchRequest;
  credit?: number;
  bye?: Bye;
  joinGroup?: string;
  call?: CallRequest;
  respond?: CallResponse;
  stopTaking?: StopTaking;
  prefetch: number;
}

export interface Duration {
  seconds: number;
  nanos: number;
}

export interface Hello {
  resumeToken: Buffer;
  client: string;
  linger: Duration | null;
  epoch: number;
  overlap: boolean;
  name: string;
  canMove: boolean;
}

export interface SubscribeRequest {
  topics: string[];
  patterns: string[];
  since: Record<string, string>;
}

export interface PublishRequest {
  topic: string;
  payload: Buffer;
  text: string;
  event: string;
  headers: Record<string, string>;
  confirm: 'CONFIRM_NONE' | 'CONFIRM_NODE' | 'CONFIRM_CLUSTER';
  excludeSelf: boolean;
  onlyNode: string;
  trace: boolean;
  once: string;
}

export interface TrackRequest {
  topic: string;
  key: string;
  id: string;
  meta: Buffer;
  revision: number;
  restores: boolean;
}

export interface UntrackRequest {
  topic: string;
  key: string;
  id: string;
  linger: Duration | null;
}

export interface WatchRequest {
  topic: string;
  countsOnly: boolean;
}

export interface Bye {
  keepSession: boolean;
}

export interface CallRequest {
  topic: string;
  payload: Buffer;
  event: string;
  headers: Record<string, string>;
  timeoutMs: number;
}

export interface CallResponse {
  replyTo: string;
  payload: Buffer;
  error: string;
}

export interface StopTaking {
}

export interface ServerFrame {
  events: Event[];
}

export interface HistoryResponse {
  batches: Batch[];
  position: string;
  recovered: boolean;
  reason: string;
  more: boolean;
}

export interface ListResponse {
  entries: PresenceEntry[];
  count: CountResponse | null;
  nextPage: string;
  version: string;
}

export interface AcquireLeaseResponse {
  granted: boolean;
  token: number;
  owner: Buffer;
  held: LeaseInfo | null;
}

export interface RenewLeaseResponse {
  token: number;
}

export interface ReleaseLeaseResponse {
}

export interface RemoveUserResponse {
  unconfirmed: string[];
}

export interface Event {
  welcome?: Welcome;
  reply?: Reply;
  batch?: Batch;
  gap?: Gap;
  presence?: PresenceEvent;
  goAway?: GoAway;
  mark?: Mark;
  endpoints?: Endpoints;
}

export interface Batch {
  topic: string;
  origin: string;
  messages: Message[];
}

export interface PresenceEntry {
  key: string;
  id: string;
  ref: string;
  prevRef: string;
  meta: Buffer;
  node: string;
  since: Timestamp | null;
  firstOfKey: boolean;
  lastOfKey: boolean;
  orphaned: boolean;
  leavesIn: Duration | null;
}

export interface CountResponse {
  presences: number;
  keys: number;
}

export interface LeaseInfo {
  namespace: string;
  name: string;
  token: number;
  ttl: Duration | null;
  note: string;
  since: Timestamp | null;
  sessionId: string;
  node: string;
  state: string;
}

export interface Welcome {
  sessionId: string;
  resumeToken: Buffer;
  resumed: boolean;
  epoch: number;
  node: string;
  endpoints: string[];
}

export interface Reply {
  id: number;
  error: Error | null;
  topics: TopicResult[];
  publish: PublishResponse | null;
  ref: string;
  payload: Buffer;
}

export interface Gap {
  topics: string[];
  origin: string;
  missing?: number;
  reason: 'REASON_UNSPECIFIED' | 'SLOW_SUBSCRIBER' | 'LINK' | 'MEMBER_LOST' | 'RECONNECTED';
  certain: boolean;
}

export interface PresenceEvent {
  topic: string;
  snapshot: boolean;
  more: boolean;
  joins: PresenceEntry[];
  updates: PresenceEntry[];
  leaves: PresenceEntry[];
  count: CountResponse | null;
  version: string;
  reset: boolean;
}

export interface GoAway {
  reason: string;
  grace: Duration | null;
  endpoints: string[];
}

export interface Mark {
  topic: string;
  position: string;
}

export interface Endpoints {
  addresses: string[];
}

export interface Message {
  id: string;
  seq: number;
  time: Timestamp | null;
  event: string;
  headers: Record<string, string>;
  payload: Buffer;
}

export interface Timestamp {
  seconds: number;
  nanos: number;
}

export interface Error {
  code: string;
  message: string;
  hint: string;
}

export interface TopicResult {
  topic: string;
  confirmed: number;
  members: number;
  error: Error | null;
  position: string;
  recovered?: boolean;
  reason: string;
  latest: boolean;
}

export interface PublishResponse {
  id: string;
  members: number;
  subscriptions: number;
  unknown: number;
  trace: MemberTrace[];
  copies: number;
  stored: boolean;
  repeated: boolean;
}

export interface MemberTrace {
  node: string;
  subscriptions: number;
  took: Duration | null;
  interested: boolean;
}

function writeClientFrame(writer: Writer, it: DeepPartial<ClientFrame>): Writer {
  if (it.requests) for (const item of it.requests) writeRequest(writer.uint32(10).fork(), item!).ldelim();
  return writer;
}

function writeHistoryRequest(writer: Writer, it: DeepPartial<HistoryRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.since != null && it.since !== '') writer.uint32(18).string(String(it.since));
  if (it.limit) writer.uint32(24).uint32(it.limit);
  return writer;
}

function writeListRequest(writer: Writer, it: DeepPartial<ListRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.key != null && it.key !== '') writer.uint32(18).string(String(it.key));
  if (it.limit) writer.uint32(24).uint32(it.limit);
  if (it.page != null && it.page !== '') writer.uint32(34).string(String(it.page));
  return writer;
}

function writeAcquireLeaseRequest(writer: Writer, it: DeepPartial<AcquireLeaseRequest>): Writer {
  if (it.name != null && it.name !== '') writer.uint32(10).string(String(it.name));
  if (it.ttl) writeDuration(writer.uint32(18).fork(), it.ttl).ldelim();
  if (it.session) writer.uint32(26).bytes(it.session);
  if (it.owner) writer.uint32(34).bytes(it.owner);
  if (it.note != null && it.note !== '') writer.uint32(42).string(String(it.note));
  if (it.wait) writeDuration(writer.uint32(50).fork(), it.wait).ldelim();
  return writer;
}

function writeRenewLeaseRequest(writer: Writer, it: DeepPartial<RenewLeaseRequest>): Writer {
  if (it.name != null && it.name !== '') writer.uint32(10).string(String(it.name));
  if (it.session) writer.uint32(18).bytes(it.session);
  if (it.owner) writer.uint32(26).bytes(it.owner);
  if (it.token) writer.uint32(32).uint64(Math.min(it.token, Number.MAX_SAFE_INTEGER));
  if (it.ttl) writeDuration(writer.uint32(42).fork(), it.ttl).ldelim();
  return writer;
}

function writeReleaseLeaseRequest(writer: Writer, it: DeepPartial<ReleaseLeaseRequest>): Writer {
  if (it.name != null && it.name !== '') writer.uint32(10).string(String(it.name));
  if (it.session) writer.uint32(18).bytes(it.session);
  if (it.owner) writer.uint32(26).bytes(it.owner);
  if (it.token) writer.uint32(32).uint64(Math.min(it.token, Number.MAX_SAFE_INTEGER));
  return writer;
}

function writeRemoveUserRequest(writer: Writer, it: DeepPartial<RemoveUserRequest>): Writer {
  if (it.user != null && it.user !== '') writer.uint32(10).string(String(it.user));
  if (it.topic != null) writer.uint32(18).string(String(it.topic));
  if (it.refuseFor) writeDuration(writer.uint32(26).fork(), it.refuseFor).ldelim();
  return writer;
}

function writeRequest(writer: Writer, it: DeepPartial<Request>): Writer {
  if (it.id) writer.uint32(8).uint64(Math.min(it.id, Number.MAX_SAFE_INTEGER));
  if (it.hello != null) writeHello(writer.uint32(18).fork(), it.hello).ldelim();
  if (it.subscribe != null) writeSubscribeRequest(writer.uint32(26).fork(), it.subscribe).ldelim();
  if (it.unsubscribe != null) writeSubscribeRequest(writer.uint32(34).fork(), it.unsubscribe).ldelim();
  if (it.publish != null) writePublishRequest(writer.uint32(42).fork(), it.publish).ldelim();
  if (it.track != null) writeTrackRequest(writer.uint32(50).fork(), it.track).ldelim();
  if (it.update != null) writeTrackRequest(writer.uint32(58).fork(), it.update).ldelim();
  if (it.untrack != null) writeUntrackRequest(writer.uint32(66).fork(), it.untrack).ldelim();
  if (it.watch != null) writeWatchRequest(writer.uint32(74).fork(), it.watch).ldelim();
  if (it.unwatch != null) writeWatchRequest(writer.uint32(82).fork(), it.unwatch).ldelim();
  if (it.credit != null) writer.uint32(88).uint32(it.credit);
  if (it.bye != null) writeBye(writer.uint32(98).fork(), it.bye).ldelim();
  if (it.joinGroup != null) writer.uint32(106).string(String(it.joinGroup));
  if (it.call != null) writeCallRequest(writer.uint32(114).fork(), it.call).ldelim();
  if (it.respond != null) writeCallResponse(writer.uint32(122).fork(), it.respond).ldelim();
  if (it.stopTaking != null) writeStopTaking(writer.uint32(130).fork(), it.stopTaking).ldelim();
  if (it.prefetch) writer.uint32(136).uint32(it.prefetch);
  return writer;
}

function writeDuration(writer: Writer, it: DeepPartial<Duration>): Writer {
  if (it.seconds) writer.uint32(8).int64(Math.min(it.seconds, Number.MAX_SAFE_INTEGER));
  if (it.nanos) writer.uint32(16).int32(it.nanos);
  return writer;
}

function writeHello(writer: Writer, it: DeepPartial<Hello>): Writer {
  if (it.resumeToken) writer.uint32(10).bytes(it.resumeToken);
  if (it.client != null && it.client !== '') writer.uint32(18).string(String(it.client));
  if (it.linger) writeDuration(writer.uint32(26).fork(), it.linger).ldelim();
  if (it.epoch) writer.uint32(32).uint64(Math.min(it.epoch, Number.MAX_SAFE_INTEGER));
  if (it.overlap) writer.uint32(40).bool(it.overlap);
  if (it.name != null && it.name !== '') writer.uint32(50).string(String(it.name));
  if (it.canMove) writer.uint32(56).bool(it.canMove);
  return writer;
}

function writeSubscribeRequest(writer: Writer, it: DeepPartial<SubscribeRequest>): Writer {
  if (it.topics) for (const item of it.topics) writer.uint32(10).string(String(item!));
  if (it.patterns) for (const item of it.patterns) writer.uint32(18).string(String(item!));
  if (it.since) writeMap(writer, 26, it.since);
  return writer;
}

function writePublishRequest(writer: Writer, it: DeepPartial<PublishRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.payload) writer.uint32(18).bytes(it.payload);
  if (it.text != null && it.text !== '') writer.uint32(26).string(String(it.text));
  if (it.event != null && it.event !== '') writer.uint32(34).string(String(it.event));
  if (it.headers) writeMap(writer, 42, it.headers);
  if (it.confirm) writer.uint32(48).int32({"CONFIRM_NONE":0,"CONFIRM_NODE":1,"CONFIRM_CLUSTER":2}[it.confirm]);
  if (it.excludeSelf) writer.uint32(56).bool(it.excludeSelf);
  if (it.onlyNode != null && it.onlyNode !== '') writer.uint32(66).string(String(it.onlyNode));
  if (it.trace) writer.uint32(72).bool(it.trace);
  if (it.once != null && it.once !== '') writer.uint32(82).string(String(it.once));
  return writer;
}

function writeTrackRequest(writer: Writer, it: DeepPartial<TrackRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.key != null && it.key !== '') writer.uint32(18).string(String(it.key));
  if (it.id != null && it.id !== '') writer.uint32(26).string(String(it.id));
  if (it.meta) writer.uint32(34).bytes(it.meta);
  if (it.revision) writer.uint32(40).uint64(Math.min(it.revision, Number.MAX_SAFE_INTEGER));
  if (it.restores) writer.uint32(48).bool(it.restores);
  return writer;
}

function writeUntrackRequest(writer: Writer, it: DeepPartial<UntrackRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.key != null && it.key !== '') writer.uint32(18).string(String(it.key));
  if (it.id != null && it.id !== '') writer.uint32(26).string(String(it.id));
  if (it.linger) writeDuration(writer.uint32(34).fork(), it.linger).ldelim();
  return writer;
}

function writeWatchRequest(writer: Writer, it: DeepPartial<WatchRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.countsOnly) writer.uint32(16).bool(it.countsOnly);
  return writer;
}

function writeBye(writer: Writer, it: DeepPartial<Bye>): Writer {
  if (it.keepSession) writer.uint32(8).bool(it.keepSession);
  return writer;
}

function writeCallRequest(writer: Writer, it: DeepPartial<CallRequest>): Writer {
  if (it.topic != null && it.topic !== '') writer.uint32(10).string(String(it.topic));
  if (it.payload) writer.uint32(18).bytes(it.payload);
  if (it.event != null && it.event !== '') writer.uint32(26).string(String(it.event));
  if (it.headers) writeMap(writer, 34, it.headers);
  if (it.timeoutMs) writer.uint32(40).uint32(it.timeoutMs);
  return writer;
}

function writeCallResponse(writer: Writer, it: DeepPartial<CallResponse>): Writer {
  if (it.replyTo != null && it.replyTo !== '') writer.uint32(10).string(String(it.replyTo));
  if (it.payload) writer.uint32(18).bytes(it.payload);
  if (it.error != null && it.error !== '') writer.uint32(26).string(String(it.error));
  return writer;
}

function writeStopTaking(writer: Writer, _: DeepPartial<StopTaking>): Writer {
  return writer;
}

function readServerFrame(reader: Reader, end: number): ServerFrame {
  const it: ServerFrame = { events: [] };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.events.push(readEvent(reader, reader.uint32() + reader.pos)); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readHistoryResponse(reader: Reader, end: number): HistoryResponse {
  const it: HistoryResponse = { batches: [], position: '', recovered: false, reason: '', more: false };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.batches.push(readBatch(reader, reader.uint32() + reader.pos)); break;
    case 18: it.position = reader.string(); break;
    case 24: it.recovered = reader.bool(); break;
    case 34: it.reason = reader.string(); break;
    case 40: it.more = reader.bool(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readListResponse(reader: Reader, end: number): ListResponse {
  const it: ListResponse = { entries: [], count: null, nextPage: '', version: '' };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.entries.push(readPresenceEntry(reader, reader.uint32() + reader.pos)); break;
    case 18: it.count = readCountResponse(reader, reader.uint32() + reader.pos); break;
    case 26: it.nextPage = reader.string(); break;
    case 34: it.version = reader.string(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readAcquireLeaseResponse(reader: Reader, end: number): AcquireLeaseResponse {
  const it: AcquireLeaseResponse = { granted: false, token: 0, owner: EMPTY, held: null };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 8: it.granted = reader.bool(); break;
    case 16: it.token = toNumber(reader.uint64()); break;
    case 26: it.owner = readBytes(reader); break;
    case 34: it.held = readLeaseInfo(reader, reader.uint32() + reader.pos); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readRenewLeaseResponse(reader: Reader, end: number): RenewLeaseResponse {
  const it: RenewLeaseResponse = { token: 0 };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 8: it.token = toNumber(reader.uint64()); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readReleaseLeaseResponse(reader: Reader, end: number): ReleaseLeaseResponse {
  const it: ReleaseLeaseResponse = {  };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readRemoveUserResponse(reader: Reader, end: number): RemoveUserResponse {
  const it: RemoveUserResponse = { unconfirmed: [] };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.unconfirmed.push(reader.string()); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readEvent(reader: Reader, end: number): Event {
  const it: Event = { welcome: undefined, reply: undefined, batch: undefined, gap: undefined, presence: undefined, goAway: undefined, mark: undefined, endpoints: undefined };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.welcome = readWelcome(reader, reader.uint32() + reader.pos); break;
    case 18: it.reply = readReply(reader, reader.uint32() + reader.pos); break;
    case 26: it.batch = readBatch(reader, reader.uint32() + reader.pos); break;
    case 34: it.gap = readGap(reader, reader.uint32() + reader.pos); break;
    case 42: it.presence = readPresenceEvent(reader, reader.uint32() + reader.pos); break;
    case 50: it.goAway = readGoAway(reader, reader.uint32() + reader.pos); break;
    case 58: it.mark = readMark(reader, reader.uint32() + reader.pos); break;
    case 66: it.endpoints = readEndpoints(reader, reader.uint32() + reader.pos); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readBatch(reader: Reader, end: number): Batch {
  const it: Batch = { topic: '', origin: '', messages: [] };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.topic = reader.string(); break;
    case 18: it.origin = reader.string(); break;
    case 26: it.messages.push(readMessage(reader, reader.uint32() + reader.pos)); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readPresenceEntry(reader: Reader, end: number): PresenceEntry {
  const it: PresenceEntry = { key: '', id: '', ref: '', prevRef: '', meta: EMPTY, node: '', since: null, firstOfKey: false, lastOfKey: false, orphaned: false, leavesIn: null };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.key = reader.string(); break;
    case 18: it.id = reader.string(); break;
    case 26: it.ref = reader.string(); break;
    case 34: it.prevRef = reader.string(); break;
    case 42: it.meta = readBytes(reader); break;
    case 50: it.node = reader.string(); break;
    case 58: it.since = readTimestamp(reader, reader.uint32() + reader.pos); break;
    case 64: it.firstOfKey = reader.bool(); break;
    case 72: it.lastOfKey = reader.bool(); break;
    case 80: it.orphaned = reader.bool(); break;
    case 90: it.leavesIn = readDuration(reader, reader.uint32() + reader.pos); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readCountResponse(reader: Reader, end: number): CountResponse {
  const it: CountResponse = { presences: 0, keys: 0 };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 8: it.presences = toNumber(reader.uint64()); break;
    case 16: it.keys = toNumber(reader.uint64()); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readLeaseInfo(reader: Reader, end: number): LeaseInfo {
  const it: LeaseInfo = { namespace: '', name: '', token: 0, ttl: null, note: '', since: null, sessionId: '', node: '', state: '' };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.namespace = reader.string(); break;
    case 18: it.name = reader.string(); break;
    case 24: it.token = toNumber(reader.uint64()); break;
    case 34: it.ttl = readDuration(reader, reader.uint32() + reader.pos); break;
    case 42: it.note = reader.string(); break;
    case 50: it.since = readTimestamp(reader, reader.uint32() + reader.pos); break;
    case 58: it.sessionId = reader.string(); break;
    case 66: it.node = reader.string(); break;
    case 74: it.state = reader.string(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readWelcome(reader: Reader, end: number): Welcome {
  const it: Welcome = { sessionId: '', resumeToken: EMPTY, resumed: false, epoch: 0, node: '', endpoints: [] };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.sessionId = reader.string(); break;
    case 18: it.resumeToken = readBytes(reader); break;
    case 24: it.resumed = reader.bool(); break;
    case 32: it.epoch = toNumber(reader.uint64()); break;
    case 42: it.node = reader.string(); break;
    case 50: it.endpoints.push(reader.string()); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readReply(reader: Reader, end: number): Reply {
  const it: Reply = { id: 0, error: null, topics: [], publish: null, ref: '', payload: EMPTY };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 8: it.id = toNumber(reader.uint64()); break;
    case 18: it.error = readError(reader, reader.uint32() + reader.pos); break;
    case 26: it.topics.push(readTopicResult(reader, reader.uint32() + reader.pos)); break;
    case 34: it.publish = readPublishResponse(reader, reader.uint32() + reader.pos); break;
    case 42: it.ref = reader.string(); break;
    case 50: it.payload = readBytes(reader); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readGap(reader: Reader, end: number): Gap {
  const it: Gap = { topics: [], origin: '', missing: undefined, reason: 'REASON_UNSPECIFIED', certain: false };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.topics.push(reader.string()); break;
    case 18: it.origin = reader.string(); break;
    case 24: it.missing = toNumber(reader.uint64()); break;
    case 32: it.reason = ({"0":"REASON_UNSPECIFIED","1":"SLOW_SUBSCRIBER","2":"LINK","3":"MEMBER_LOST","4":"RECONNECTED"} as any)[reader.int32()] ?? 'REASON_UNSPECIFIED'; break;
    case 40: it.certain = reader.bool(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readPresenceEvent(reader: Reader, end: number): PresenceEvent {
  const it: PresenceEvent = { topic: '', snapshot: false, more: false, joins: [], updates: [], leaves: [], count: null, version: '', reset: false };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.topic = reader.string(); break;
    case 16: it.snapshot = reader.bool(); break;
    case 24: it.more = reader.bool(); break;
    case 34: it.joins.push(readPresenceEntry(reader, reader.uint32() + reader.pos)); break;
    case 42: it.updates.push(readPresenceEntry(reader, reader.uint32() + reader.pos)); break;
    case 50: it.leaves.push(readPresenceEntry(reader, reader.uint32() + reader.pos)); break;
    case 58: it.count = readCountResponse(reader, reader.uint32() + reader.pos); break;
    case 66: it.version = reader.string(); break;
    case 72: it.reset = reader.bool(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readGoAway(reader: Reader, end: number): GoAway {
  const it: GoAway = { reason: '', grace: null, endpoints: [] };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.reason = reader.string(); break;
    case 18: it.grace = readDuration(reader, reader.uint32() + reader.pos); break;
    case 26: it.endpoints.push(reader.string()); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readMark(reader: Reader, end: number): Mark {
  const it: Mark = { topic: '', position: '' };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.topic = reader.string(); break;
    case 18: it.position = reader.string(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readEndpoints(reader: Reader, end: number): Endpoints {
  const it: Endpoints = { addresses: [] };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.addresses.push(reader.string()); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readMessage(reader: Reader, end: number): Message {
  const it: Message = { id: '', seq: 0, time: null, event: '', headers: {}, payload: EMPTY };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.id = reader.string(); break;
    case 16: it.seq = toNumber(reader.uint64()); break;
    case 26: it.time = readTimestamp(reader, reader.uint32() + reader.pos); break;
    case 34: it.event = reader.string(); break;
    case 42: readEntry(reader, it.headers); break;
    case 50: it.payload = readBytes(reader); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readTimestamp(reader: Reader, end: number): Timestamp {
  const it: Timestamp = { seconds: 0, nanos: 0 };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 8: it.seconds = toNumber(reader.int64()); break;
    case 16: it.nanos = reader.int32(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readDuration(reader: Reader, end: number): Duration {
  const it: Duration = { seconds: 0, nanos: 0 };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 8: it.seconds = toNumber(reader.int64()); break;
    case 16: it.nanos = reader.int32(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readError(reader: Reader, end: number): Error {
  const it: Error = { code: '', message: '', hint: '' };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.code = reader.string(); break;
    case 18: it.message = reader.string(); break;
    case 26: it.hint = reader.string(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readTopicResult(reader: Reader, end: number): TopicResult {
  const it: TopicResult = { topic: '', confirmed: 0, members: 0, error: null, position: '', recovered: undefined, reason: '', latest: false };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.topic = reader.string(); break;
    case 16: it.confirmed = reader.uint32(); break;
    case 24: it.members = reader.uint32(); break;
    case 34: it.error = readError(reader, reader.uint32() + reader.pos); break;
    case 42: it.position = reader.string(); break;
    case 48: it.recovered = reader.bool(); break;
    case 58: it.reason = reader.string(); break;
    case 64: it.latest = reader.bool(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readPublishResponse(reader: Reader, end: number): PublishResponse {
  const it: PublishResponse = { id: '', members: 0, subscriptions: 0, unknown: 0, trace: [], copies: 0, stored: false, repeated: false };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.id = reader.string(); break;
    case 16: it.members = reader.uint32(); break;
    case 24: it.subscriptions = toNumber(reader.uint64()); break;
    case 32: it.unknown = reader.uint32(); break;
    case 42: it.trace.push(readMemberTrace(reader, reader.uint32() + reader.pos)); break;
    case 48: it.copies = reader.uint32(); break;
    case 56: it.stored = reader.bool(); break;
    case 64: it.repeated = reader.bool(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

function readMemberTrace(reader: Reader, end: number): MemberTrace {
  const it: MemberTrace = { node: '', subscriptions: 0, took: null, interested: false };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
    case 10: it.node = reader.string(); break;
    case 16: it.subscriptions = toNumber(reader.uint64()); break;
    case 26: it.took = readDuration(reader, reader.uint32() + reader.pos); break;
    case 32: it.interested = reader.bool(); break;
    default: reader.skipType(tag & 7);
  }
  return it;
}

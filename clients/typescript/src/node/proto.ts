// Written by `npm run proto` from the files in proto/waxwing/v1. Do not change it by hand.
/* eslint-disable */

const google = {"nested":{"protobuf":{"nested":{"Duration":{"fields":{"seconds":{"type":"int64","id":1},"nanos":{"type":"int32","id":2}}},"Timestamp":{"fields":{"seconds":{"type":"int64","id":1},"nanos":{"type":"int32","id":2}}}}}}};
const v1 = {
Session: {"methods":{"Open":{"requestType":"ClientFrame","requestStream":true,"responseType":"ServerFrame","responseStream":true}}},
ClientFrame: {"fields":{"requests":{"rule":"repeated","type":"Request","id":1}}},
ServerFrame: {"fields":{"events":{"rule":"repeated","type":"Event","id":1}}},
Request: {"oneofs":{"kind":{"oneof":["hello","subscribe","unsubscribe","publish","track","update","untrack","watch","unwatch","credit","bye","joinGroup","call","respond","stopTaking"]}},"fields":{"id":{"type":"uint64","id":1},"hello":{"type":"Hello","id":2},"subscribe":{"type":"SubscribeRequest","id":3},"unsubscribe":{"type":"SubscribeRequest","id":4},"publish":{"type":"PublishRequest","id":5},"track":{"type":"TrackRequest","id":6},"update":{"type":"TrackRequest","id":7},"untrack":{"type":"UntrackRequest","id":8},"watch":{"type":"WatchRequest","id":9},"unwatch":{"type":"WatchRequest","id":10},"credit":{"type":"uint32","id":11},"bye":{"type":"Bye","id":12},"joinGroup":{"type":"string","id":13},"call":{"type":"CallRequest","id":14},"respond":{"type":"CallResponse","id":15},"stopTaking":{"type":"StopTaking","id":16},"prefetch":{"type":"uint32","id":17}}},
StopTaking: {"fields":{}},
Event: {"oneofs":{"kind":{"oneof":["welcome","reply","batch","gap","presence","goAway","mark","endpoints"]}},"fields":{"welcome":{"type":"Welcome","id":1},"reply":{"type":"Reply","id":2},"batch":{"type":"Batch","id":3},"gap":{"type":"Gap","id":4},"presence":{"type":"PresenceEvent","id":5},"goAway":{"type":"GoAway","id":6},"mark":{"type":"Mark","id":7},"endpoints":{"type":"Endpoints","id":8}}},
Hello: {"fields":{"resumeToken":{"type":"bytes","id":1},"client":{"type":"string","id":2},"linger":{"type":"google.protobuf.Duration","id":3},"epoch":{"type":"uint64","id":4},"overlap":{"type":"bool","id":5}}},
Bye: {"fields":{"keepSession":{"type":"bool","id":1}}},
Welcome: {"fields":{"sessionId":{"type":"string","id":1},"resumeToken":{"type":"bytes","id":2},"resumed":{"type":"bool","id":3},"epoch":{"type":"uint64","id":4},"node":{"type":"string","id":5},"endpoints":{"rule":"repeated","type":"string","id":6}}},
Endpoints: {"fields":{"addresses":{"rule":"repeated","type":"string","id":1}}},
Reply: {"fields":{"id":{"type":"uint64","id":1},"error":{"type":"Error","id":2},"topics":{"rule":"repeated","type":"TopicResult","id":3},"publish":{"type":"PublishResponse","id":4},"ref":{"type":"string","id":5},"payload":{"type":"bytes","id":6}}},
CallRequest: {"fields":{"topic":{"type":"string","id":1},"payload":{"type":"bytes","id":2},"event":{"type":"string","id":3},"headers":{"keyType":"string","type":"string","id":4},"timeoutMs":{"type":"uint32","id":5}}},
CallResponse: {"fields":{"replyTo":{"type":"string","id":1},"payload":{"type":"bytes","id":2},"error":{"type":"string","id":3}}},
Error: {"fields":{"code":{"type":"string","id":1},"message":{"type":"string","id":2},"hint":{"type":"string","id":3}}},
TopicResult: {"oneofs":{"_recovered":{"oneof":["recovered"]}},"fields":{"topic":{"type":"string","id":1},"confirmed":{"type":"uint32","id":2},"members":{"type":"uint32","id":3},"error":{"type":"Error","id":4},"position":{"type":"string","id":5},"recovered":{"type":"bool","id":6,"options":{"proto3_optional":true}},"reason":{"type":"string","id":7}}},
SubscribeRequest: {"fields":{"topics":{"rule":"repeated","type":"string","id":1},"patterns":{"rule":"repeated","type":"string","id":2},"since":{"keyType":"string","type":"string","id":3}}},
Confirm: {"values":{"CONFIRM_NONE":0,"CONFIRM_NODE":1,"CONFIRM_CLUSTER":2}},
PublishRequest: {"fields":{"topic":{"type":"string","id":1},"payload":{"type":"bytes","id":2},"text":{"type":"string","id":3},"event":{"type":"string","id":4},"headers":{"keyType":"string","type":"string","id":5},"confirm":{"type":"Confirm","id":6},"excludeSelf":{"type":"bool","id":7},"onlyNode":{"type":"string","id":8},"trace":{"type":"bool","id":9},"once":{"type":"string","id":10}}},
PublishResponse: {"fields":{"id":{"type":"string","id":1},"members":{"type":"uint32","id":2},"subscriptions":{"type":"uint64","id":3},"unknown":{"type":"uint32","id":4},"trace":{"rule":"repeated","type":"MemberTrace","id":5},"copies":{"type":"uint32","id":6},"stored":{"type":"bool","id":7},"repeated":{"type":"bool","id":8}}},
MemberTrace: {"fields":{"node":{"type":"string","id":1},"subscriptions":{"type":"uint64","id":2},"took":{"type":"google.protobuf.Duration","id":3},"interested":{"type":"bool","id":4}}},
Batch: {"fields":{"topic":{"type":"string","id":1},"origin":{"type":"string","id":2},"messages":{"rule":"repeated","type":"Message","id":3}},"reserved":[[4,4]]},
Message: {"fields":{"id":{"type":"string","id":1},"seq":{"type":"uint64","id":2},"time":{"type":"google.protobuf.Timestamp","id":3},"event":{"type":"string","id":4},"headers":{"keyType":"string","type":"string","id":5},"payload":{"type":"bytes","id":6}}},
Mark: {"fields":{"topic":{"type":"string","id":1},"position":{"type":"string","id":2}}},
Gap: {"oneofs":{"_missing":{"oneof":["missing"]}},"fields":{"topics":{"rule":"repeated","type":"string","id":1},"origin":{"type":"string","id":2},"missing":{"type":"uint64","id":3,"options":{"proto3_optional":true}},"reason":{"type":"Reason","id":4},"certain":{"type":"bool","id":5}},"nested":{"Reason":{"values":{"REASON_UNSPECIFIED":0,"SLOW_SUBSCRIBER":1,"LINK":2,"MEMBER_LOST":3,"RECONNECTED":4}}}},
TrackRequest: {"fields":{"topic":{"type":"string","id":1},"key":{"type":"string","id":2},"id":{"type":"string","id":3},"meta":{"type":"bytes","id":4},"revision":{"type":"uint64","id":5}}},
UntrackRequest: {"fields":{"topic":{"type":"string","id":1},"key":{"type":"string","id":2},"id":{"type":"string","id":3},"linger":{"type":"google.protobuf.Duration","id":4}}},
WatchRequest: {"fields":{"topic":{"type":"string","id":1},"countsOnly":{"type":"bool","id":2}}},
PresenceEntry: {"fields":{"key":{"type":"string","id":1},"id":{"type":"string","id":2},"ref":{"type":"string","id":3},"prevRef":{"type":"string","id":4},"meta":{"type":"bytes","id":5},"node":{"type":"string","id":6},"since":{"type":"google.protobuf.Timestamp","id":7},"firstOfKey":{"type":"bool","id":8},"lastOfKey":{"type":"bool","id":9},"orphaned":{"type":"bool","id":10},"leavesIn":{"type":"google.protobuf.Duration","id":11}}},
PresenceEvent: {"fields":{"topic":{"type":"string","id":1},"snapshot":{"type":"bool","id":2},"more":{"type":"bool","id":3},"joins":{"rule":"repeated","type":"PresenceEntry","id":4},"updates":{"rule":"repeated","type":"PresenceEntry","id":5},"leaves":{"rule":"repeated","type":"PresenceEntry","id":6},"count":{"type":"CountResponse","id":7},"version":{"type":"string","id":8},"reset":{"type":"bool","id":9}}},
CountResponse: {"fields":{"presences":{"type":"uint64","id":1},"keys":{"type":"uint64","id":2}}},
GoAway: {"fields":{"reason":{"type":"string","id":1},"grace":{"type":"google.protobuf.Duration","id":2},"endpoints":{"rule":"repeated","type":"string","id":3}}},
PubSub: {"methods":{"History":{"requestType":"HistoryRequest","responseType":"HistoryResponse"}}},
HistoryRequest: {"fields":{"topic":{"type":"string","id":1},"since":{"type":"string","id":2},"limit":{"type":"uint32","id":3}}},
HistoryResponse: {"fields":{"batches":{"rule":"repeated","type":"Batch","id":1},"position":{"type":"string","id":2},"recovered":{"type":"bool","id":3},"reason":{"type":"string","id":4},"more":{"type":"bool","id":5}}},
Presence: {"methods":{"List":{"requestType":"ListRequest","responseType":"ListResponse"}}},
ListRequest: {"fields":{"topic":{"type":"string","id":1},"key":{"type":"string","id":2},"limit":{"type":"uint32","id":3},"page":{"type":"string","id":4}}},
ListResponse: {"fields":{"entries":{"rule":"repeated","type":"PresenceEntry","id":1},"count":{"type":"CountResponse","id":2},"nextPage":{"type":"string","id":3},"version":{"type":"string","id":4}}},
Control: {"methods":{"AcquireLease":{"requestType":"AcquireLeaseRequest","responseType":"AcquireLeaseResponse"},"RenewLease":{"requestType":"RenewLeaseRequest","responseType":"RenewLeaseResponse"},"ReleaseLease":{"requestType":"ReleaseLeaseRequest","responseType":"ReleaseLeaseResponse"},"RemoveUser":{"requestType":"RemoveUserRequest","responseType":"RemoveUserResponse"}}},
AcquireLeaseRequest: {"fields":{"name":{"type":"string","id":1},"ttl":{"type":"google.protobuf.Duration","id":2},"session":{"type":"bytes","id":3},"owner":{"type":"bytes","id":4},"note":{"type":"string","id":5},"wait":{"type":"google.protobuf.Duration","id":6}}},
AcquireLeaseResponse: {"fields":{"granted":{"type":"bool","id":1},"token":{"type":"uint64","id":2},"owner":{"type":"bytes","id":3},"held":{"type":"LeaseInfo","id":4}}},
RenewLeaseRequest: {"fields":{"name":{"type":"string","id":1},"session":{"type":"bytes","id":2},"owner":{"type":"bytes","id":3},"token":{"type":"uint64","id":4},"ttl":{"type":"google.protobuf.Duration","id":5}}},
RenewLeaseResponse: {"fields":{"token":{"type":"uint64","id":1}}},
ReleaseLeaseRequest: {"fields":{"name":{"type":"string","id":1},"session":{"type":"bytes","id":2},"owner":{"type":"bytes","id":3},"token":{"type":"uint64","id":4}}},
ReleaseLeaseResponse: {"fields":{}},
LeaseInfo: {"fields":{"namespace":{"type":"string","id":1},"name":{"type":"string","id":2},"token":{"type":"uint64","id":3},"ttl":{"type":"google.protobuf.Duration","id":4},"note":{"type":"string","id":5},"since":{"type":"google.protobuf.Timestamp","id":6},"sessionId":{"type":"string","id":7},"node":{"type":"string","id":8},"state":{"type":"string","id":9}}},
RemoveUserRequest: {"oneofs":{"_topic":{"oneof":["topic"]}},"fields":{"user":{"type":"string","id":1},"topic":{"type":"string","id":2,"options":{"proto3_optional":true}},"refuseFor":{"type":"google.protobuf.Duration","id":3}}},
RemoveUserResponse: {"fields":{"unconfirmed":{"rule":"repeated","type":"string","id":1}}},
};
export const definitions = { nested: { google, waxwing: { nested: { v1: { nested: v1 } } } } };

export interface ClientFrame {
  requests: Request[];
}

export interface ServerFrame {
  events: Event[];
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
  kind?: 'hello' | 'subscribe' | 'unsubscribe' | 'publish' | 'track' | 'update' | 'untrack' | 'watch' | 'unwatch' | 'credit' | 'bye' | 'joinGroup' | 'call' | 'respond' | 'stopTaking';
}

export interface StopTaking {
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
  kind?: 'welcome' | 'reply' | 'batch' | 'gap' | 'presence' | 'goAway' | 'mark' | 'endpoints';
}

export interface Hello {
  resumeToken: Buffer;
  client: string;
  linger: Duration | null;
  epoch: number;
  overlap: boolean;
}

export interface Bye {
  keepSession: boolean;
}

export interface Welcome {
  sessionId: string;
  resumeToken: Buffer;
  resumed: boolean;
  epoch: number;
  node: string;
  endpoints: string[];
}

export interface Endpoints {
  addresses: string[];
}

export interface Reply {
  id: number;
  error: Error | null;
  topics: TopicResult[];
  publish: PublishResponse | null;
  ref: string;
  payload: Buffer;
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

export interface Batch {
  topic: string;
  origin: string;
  messages: Message[];
}

export interface Message {
  id: string;
  seq: number;
  time: Timestamp | null;
  event: string;
  headers: Record<string, string>;
  payload: Buffer;
}

export interface Mark {
  topic: string;
  position: string;
}

export interface Gap {
  topics: string[];
  origin: string;
  missing?: number;
  reason: 'REASON_UNSPECIFIED' | 'SLOW_SUBSCRIBER' | 'LINK' | 'MEMBER_LOST' | 'RECONNECTED';
  certain: boolean;
}

export interface TrackRequest {
  topic: string;
  key: string;
  id: string;
  meta: Buffer;
  revision: number;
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

export interface CountResponse {
  presences: number;
  keys: number;
}

export interface GoAway {
  reason: string;
  grace: Duration | null;
  endpoints: string[];
}

export interface HistoryRequest {
  topic: string;
  since: string;
  limit: number;
}

export interface HistoryResponse {
  batches: Batch[];
  position: string;
  recovered: boolean;
  reason: string;
  more: boolean;
}

export interface ListRequest {
  topic: string;
  key: string;
  limit: number;
  page: string;
}

export interface ListResponse {
  entries: PresenceEntry[];
  count: CountResponse | null;
  nextPage: string;
  version: string;
}

export interface AcquireLeaseRequest {
  name: string;
  ttl: Duration | null;
  session: Buffer;
  owner: Buffer;
  note: string;
  wait: Duration | null;
}

export interface AcquireLeaseResponse {
  granted: boolean;
  token: number;
  owner: Buffer;
  held: LeaseInfo | null;
}

export interface RenewLeaseRequest {
  name: string;
  session: Buffer;
  owner: Buffer;
  token: number;
  ttl: Duration | null;
}

export interface RenewLeaseResponse {
  token: number;
}

export interface ReleaseLeaseRequest {
  name: string;
  session: Buffer;
  owner: Buffer;
  token: number;
}

export interface ReleaseLeaseResponse {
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

export interface RemoveUserRequest {
  user: string;
  topic?: string;
  refuseFor: Duration | null;
}

export interface RemoveUserResponse {
  unconfirmed: string[];
}

export interface Duration {
  seconds: number;
  nanos: number;
}

export interface Timestamp {
  seconds: number;
  nanos: number;
}

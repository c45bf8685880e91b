import { isIP, type Socket } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import * as grpc from '@grpc/grpc-js';
import * as loader from '@grpc/proto-loader';
import { WaxwingError } from '../errors.js';
import { hostOf } from './addresses.js';
import { definitions } from './proto.js';
import type * as proto from './proto.js';
import type { Settings, Tls } from './settings.js';

/** A message to send. Fields that are missing have their default values. */
export type DeepPartial<T> = T extends Buffer | string | number | boolean | null
  ? T
  : { [Name in keyof T]?: DeepPartial<T[Name]> };

type Stream = grpc.ClientDuplexStream<Buffer, proto.ServerFrame>;
type Service = Record<string, grpc.MethodDefinition<object, object>>;

/** Milliseconds that a ping or the end of a stream may take while bytes arrive. */
export const FLUSH = 60_000;
/** Milliseconds between idle checks, and the number of silent checks that end a connection. */
const IDLE_CHECK = 2000;
const SILENT_CHECKS_MAX = 5;

const options = { longs: Number, enums: String, defaults: true, oneofs: true };
const found = loader.fromJSON(definitions as Parameters<typeof loader.fromJSON>[0], options);
const services = (name: string) => found[`waxwing.v1.${name}`] as unknown as Service;
const session = services('Session')['Open']!;
const methods = {
  history: services('PubSub')['History']!,
  list: services('Presence')['List']!,
  acquireLease: services('Control')['AcquireLease']!,
  renewLease: services('Control')['RenewLease']!,
  releaseLease: services('Control')['ReleaseLease']!,
  removeUser: services('Control')['RemoveUser']!,
};

/** Requests and answers of the calls without a session. */
export interface Calls {
  history: [proto.HistoryRequest, proto.HistoryResponse];
  list: [proto.ListRequest, proto.ListResponse];
  acquireLease: [proto.AcquireLeaseRequest, proto.AcquireLeaseResponse];
  renewLease: [proto.RenewLeaseRequest, proto.RenewLeaseResponse];
  releaseLease: [proto.ReleaseLeaseRequest, proto.ReleaseLeaseResponse];
  removeUser: [proto.RemoveUserRequest, proto.RemoveUserResponse];
}

export function encodeFrame(frame: DeepPartial<proto.ClientFrame>): Buffer {
  return session.requestSerialize(frame);
}

/** The node does not accept a connection. `diagnose` finds out why. */
export class NoConnection extends Error {
  override readonly message = 'no connection';
}

/** A connection to a node. */
export class Connection {
  private readonly client: grpc.Client;
  private readonly calls = new Set<grpc.ClientUnaryCall>();
  private readonly tls?: Tls;
  private socket?: Socket;
  private idleCheck?: NodeJS.Timeout;

  constructor(
    readonly address: string,
    private readonly settings: Settings,
  ) {
    this.tls = settings.tls?.();
    const host = this.tls?.servername ?? hostOf(address) ?? '';
    const credentials = credentialsFor(host, this.tls);
    onSocket(credentials, (socket) => (this.socket = socket));
    this.client = new grpc.Client(address, credentials, {
      // Server names are for host names only, and Node.js warns about others.
      ...(this.tls && isIP(host) ? { 'grpc.ssl_target_name_override': 'waxwing' } : {}),
      ...(this.tls?.servername ? { 'grpc.ssl_target_name_override': host } : {}),
      'grpc.keepalive_time_ms': 5000,
      'grpc.keepalive_timeout_ms': FLUSH,
      // A node can continue to send while the updates of the window wait behind publishes.
      'grpc-node.flow_control_window': 4 << 20,
      'grpc.max_receive_message_length': 64 << 20,
      'grpc.enable_retries': 0,
      'grpc.enable_http_proxy': 0,
      // Behind a load balancer, each connection can reach another node.
      'grpc.use_local_subchannel_pool': 1,
    });
  }

  /** Whether the connection has no call, and gRPC would reconnect it with replaced certificates. */
  get isOutdated(): boolean {
    const isOpen = this.client.getChannel().getConnectivityState(false) === grpc.connectivityState.READY;
    return !isOpen && this.calls.size === 0 && this.tls !== this.settings.tls?.();
  }

  /** Waits until the connection is open. gRPC does not report why a connection fails. */
  open(milliseconds: number): Promise<void> {
    const { READY, CONNECTING, IDLE } = grpc.connectivityState;
    const channel = this.client.getChannel();
    const deadline = Date.now() + milliseconds;
    return new Promise((resolve, reject) => {
      const check = (error?: Error) => {
        const state = channel.getConnectivityState(true);
        if (state === READY) resolve();
        else if (error || (state !== CONNECTING && state !== IDLE)) reject(new NoConnection());
        else channel.watchConnectivityState(state, deadline, check);
      };
      check();
    });
  }

  /** Opens the stream of a session, which takes the results of `encodeFrame`. */
  openStream(): Stream {
    const { path, responseDeserialize } = session;
    return this.client.makeBidiStreamRequest(
      path,
      (frame: Buffer) => frame,
      responseDeserialize as (data: Buffer) => proto.ServerFrame,
      this.settings.metadata(),
    );
  }

  call<Name extends keyof Calls>(
    name: Name,
    request: DeepPartial<Calls[Name][0]>,
    milliseconds: number,
  ): Promise<Calls[Name][1]> {
    const { path, requestSerialize, responseDeserialize } = methods[name];
    const deadline = Date.now() + milliseconds;
    return new Promise((resolve, reject) => {
      const call = this.client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        this.settings.metadata(),
        { deadline },
        (error, value) => {
          this.calls.delete(call);
          if (error) reject(error);
          else resolve(value as Calls[Name][1]);
        },
      );
      this.calls.add(call);
    });
  }

  /** Calls `end` when no byte arrives. The answer to a ping can wait behind messages. */
  onSilence(end: () => void): void {
    let [bytes, silentChecks] = [0, 0];
    const check = () => {
      const read = this.socket?.bytesRead ?? NaN;
      [bytes, silentChecks] = [read, read === bytes ? silentChecks + 1 : 0];
      if (silentChecks === SILENT_CHECKS_MAX) end();
    };
    this.idleCheck = setInterval(check, IDLE_CHECK).unref();
  }

  close(): void {
    clearInterval(this.idleCheck);
    this.calls.forEach((call) => call.cancel());
    this.client.close();
  }
}

/** grpc-js shows its sockets only to the credentials. */
function onSocket(credentials: grpc.ChannelCredentials, listener: (socket: Socket) => void): void {
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...parameters) => {
    const connector = create(...parameters);
    const connect = connector.connect.bind(connector);
    connector.connect = async (socket) => {
      const result = await connect(socket);
      listener(result.socket);
      return result;
    };
    return connector;
  };
}

/** The certificate of a node must have this host. */
function credentialsFor(host: string, tls: Tls | undefined): grpc.ChannelCredentials {
  if (!tls) return grpc.credentials.createInsecure();
  const { ca = null, key = null, cert = null } = tls;
  return grpc.credentials.createSsl(ca, key, cert, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
    // NODE_TLS_REJECT_UNAUTHORIZED must not turn off the check of the app's authority.
    ...(tls.servername ? { rejectUnauthorized: true } : {}),
  });
}

/** The error of a node as users see it. */
export function nodeError(error: proto.Error): WaxwingError {
  return new WaxwingError(error.code, error.message, error.hint || undefined);
}

/** Returns the node's error if the node has answered, and otherwise why there is no answer. */
export function callError(error: unknown): WaxwingError {
  if (error instanceof WaxwingError) return error;
  const { code, details, metadata } = error as grpc.ServiceError;
  const reason = details || (error as Error).message;
  const named = metadata?.get('waxwing-code')[0];
  if (named) return new WaxwingError(String(named), reason);
  if (code === grpc.status.DEADLINE_EXCEEDED) return new WaxwingError('timeout', 'no answer in time');
  return new WaxwingError('no_node', reason);
}

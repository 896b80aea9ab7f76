import type { Duplex } from 'node:stream';
import type { DeclaredRequest, InputOf, OutputOf } from '../calls/define-protocol.js';
import { type Asker, askerOver, type RequestOptions, requestOutput } from '../calls/send.js';
import { callBody, declaredInput } from '../calls/wire.js';
import { refusals } from '../wire/commands.js';
import { bytes, fields, list, map, number, text } from '../wire/fields.js';
import { RpcError } from '../wire/rpc-error.js';
import { type CallOptions, Connection, type Link, protocolError } from './connection.js';
import { KeyError } from './key-error.js';
import { ReconnectingLink } from './reconnecting.js';
import { RecordStream } from './record-stream.js';
import {
  type CoordinateRecord,
  type EventRecord,
  type HandlerRecord,
  type KeyReport,
  type MemberRecord,
  type Payload,
  type QueryUpdate,
  type ReloadReport,
  readCoordinate,
  readEvent,
  readHandlers,
  readKeyReport,
  readMembers,
  readQueryUpdate,
  readReloadReport,
  type Stats,
} from './records.js';

/** Options for {@link Client.connect}. */
export interface ConnectOptions extends CallOptions {
  /**
   * The agent's RPC address: `host:port`, or a socket path that starts with `/` or `./`. Defaults
   * to `/run/tserf/rpc.sock` if the current user may open it, otherwise to `127.0.0.1:7373`. If the
   * current user started the agent, its private socket (on Windows, its token) is discovered from
   * `host:port`.
   */
  readonly address?: string | undefined;
  /**
   * A stream to use instead of `address`. Its other end must be relayed (for example through SSH)
   * to a stream returned by {@link Client.openStream}. Cannot be combined with `reconnect`. Closing
   * the client destroys the stream.
   */
  readonly stream?: Duplex | undefined;
  /** The RPC token. Omit it or pass an empty string to skip authentication. */
  readonly authKey?: string;
  /**
   * Timeout for connecting, including the handshake and authentication. Default: 10 s, as in Serf.
   */
  readonly connectTimeoutMs?: number;
  /**
   * Timeout for each reply. Default: none, because a leave takes up to 11 s and a join can take
   * longer.
   */
  readonly replyTimeoutMs?: number;
  /**
   * Reconnects whenever the connection is lost, until the client is closed. Pending requests still
   * fail. Event and log streams resume, and count each reconnect in `gaps`. Default: `false`.
   */
  readonly reconnect?: boolean;
}

/**
 * Selects the members to list. Patterns use RE2 syntax, and the agent anchors them with `^` and `$`
 * (protocol/rpc §8.5). An empty pattern matches everything.
 */
export interface MemberFilter {
  /** Patterns by tag name. All must match. A missing tag is treated as an empty string. */
  readonly tags?: Readonly<Record<string, string>>;
  readonly status?: string;
  readonly name?: string;
}

/** Options for {@link Client.query}. */
export interface QueryOptions extends CallOptions {
  /** Names of the nodes to query. Default: all nodes. */
  readonly filterNodes?: readonly string[];
  /**
   * RE2 patterns by tag name. Only nodes whose tags match all of them are queried. The patterns are
   * not anchored.
   */
  readonly filterTags?: Readonly<Record<string, string>>;
  /** Asks nodes to acknowledge the query. */
  readonly requestAck?: boolean;
  /**
   * Number of other nodes (0 to 255) through which each response is also relayed. Useful on lossy
   * networks.
   */
  readonly relayFactor?: number;
  /**
   * How long to wait for responses. The default, 0, lets the agent choose a timeout based on the
   * cluster's size.
   */
  readonly timeoutMs?: number;
  /** Finishes the query as soon as all nodes have responded. Serf agents ignore this option. */
  readonly early?: boolean;
}

const defaultConnectTimeoutMs = 10_000;

/** Enough for an ack and a response from each node in a cluster of 30,000. */
const queryUpdateLimit = 65_536;

/** About 104 days. Larger values lose precision. */
const maxTimeoutNanoseconds = Number.MAX_SAFE_INTEGER;

/**
 * An RPC connection to a tserf or Serf agent.
 *
 * Methods reject with an {@link RpcError}. Its code is `REFUSED` (with the agent's message) if the
 * agent refuses the request, or `CLOSED` if the connection is lost. Each request accepts a `signal`
 * that aborts the wait.
 *
 * @example
 * ```ts
 * import { Client } from '@tserf/client';
 *
 * const client = await Client.connect({ address: '127.0.0.1:7373' });
 * try {
 *   for (const { name, status } of await client.members()) console.log(name, status);
 *   await client.event('deploy', 'v2');
 * } finally {
 *   await client.close();
 * }
 * ```
 */
export class Client implements Asker, AsyncDisposable {
  readonly #link: Link;
  readonly #replyTimeoutMs: number | undefined;
  readonly #asker = askerOver(async (name, payload, options) => {
    const updates = await this.query(name, payload, { ...options, early: true }).catch((cause) => {
      if (!(cause instanceof RpcError) || cause.message !== refusals.reservedQueryName) throw cause;
      throw new RpcError('UNSUPPORTED', 'the agent runs Serf, which has no plugins', { cause });
    });
    return { updates, close: () => updates.stop() };
  });
  /**
   * Sends a declared query to the plugins of members, and yields their replies. See
   * {@link Asker.ask}.
   */
  readonly ask: Asker['ask'] = this.#asker.ask;
  /** Sends a declared one-way query. See {@link Asker.tell}. */
  readonly tell: Asker['tell'] = this.#asker.tell;

  private constructor(link: Link, replyTimeoutMs: number | undefined) {
    this.#link = link;
    this.#replyTimeoutMs = replyTimeoutMs;
  }

  /**
   * Connects to an agent and authenticates.
   *
   * @throws {RpcError} With the code `CONNECT_FAILED`, `TIMEOUT`, `CLOSED` or `PROTOCOL`, or with
   *   `REFUSED` if the token is invalid.
   */
  static async connect(options: ConnectOptions = {}): Promise<Client> {
    const { address, authKey = '', connectTimeoutMs = defaultConnectTimeoutMs } = options;
    const { replyTimeoutMs, signal, reconnect, stream } = options;
    if (reconnect && stream) throw new TypeError('reconnect cannot be combined with stream');
    const open = ({ signal }: CallOptions) =>
      Connection.open({ address, stream, authKey, connectTimeoutMs, replyTimeoutMs, signal });
    const connection = await open({ signal });
    const link = reconnect ? new ReconnectingLink(connection, open, connectTimeoutMs) : connection;
    return new Client(link, replyTimeoutMs);
  }

  /**
   * Locates and verifies the agent like `connect`, but resolves to the raw stream after the
   * handshake. A relay can forward it to a remote client, which passes its end to `connect` as
   * `stream`.
   */
  static async openStream(
    options: Pick<ConnectOptions, 'address' | 'connectTimeoutMs' | 'signal'> = {},
  ): Promise<Duplex> {
    const { address, connectTimeoutMs = defaultConnectTimeoutMs, signal } = options;
    const settings = { address, authKey: '', connectTimeoutMs, replyTimeoutMs: undefined, signal };
    return (await Connection.open(settings)).release();
  }

  /** Lists all members known to the agent, in no particular order. */
  members(options?: CallOptions): Promise<readonly MemberRecord[]> {
    return this.#call('members', undefined, options, readMembers);
  }

  /** Lists the members that match all of the filter's patterns. */
  membersFiltered(filter: MemberFilter, options?: CallOptions): Promise<readonly MemberRecord[]> {
    const { tags = {}, status = '', name = '' } = filter;
    const request = { Name: name, Status: status, Tags: tags };
    return this.#call('members-filtered', request, options, readMembers);
  }

  /**
   * Tells the agent to join the cluster at these addresses. With `replay`, the agent also receives
   * past user events.
   *
   * @returns The number of addresses that it reached.
   * @throws {RpcError} With the code `REFUSED` if it reached none.
   */
  join(
    addresses: readonly string[],
    options: CallOptions & { readonly replay?: boolean } = {},
  ): Promise<number> {
    const request = { Existing: addresses, Replay: options.replay === true };
    return this.#call('join', request, options, (reply) => number(fields(reply)['Num']));
  }

  /** Tells the agent to leave its cluster and exit. */
  async leave(options?: CallOptions): Promise<void> {
    await this.#call('leave', undefined, options, nothing);
  }

  /** Marks a failed member as left. With `prune`, also removes it from the member list. */
  async forceLeave(
    node: string,
    options: CallOptions & { readonly prune?: boolean } = {},
  ): Promise<void> {
    const request = { Node: node, Prune: options.prune === true };
    await this.#call('force-leave', request, options, nothing);
  }

  /**
   * Broadcasts a user event to the cluster. With `coalesce`, handlers may receive only the last of
   * several events with this name.
   */
  async event(
    name: string,
    payload?: Payload,
    options: CallOptions & { readonly coalesce?: boolean } = {},
  ): Promise<void> {
    const Coalesce = options.coalesce === true;
    const request = { Coalesce, Name: name, Payload: toBytes(payload) };
    await this.#call('event', request, options, nothing);
  }

  /**
   * Sends a query to the cluster. Iterate over the result with `for await` to read acks and
   * responses until the query finishes.
   */
  query(
    name: string,
    payload?: Payload,
    options: QueryOptions = {},
  ): Promise<RecordStream<QueryUpdate>> {
    const nanoseconds = Math.round((options.timeoutMs ?? 0) * 1e6);
    const request = {
      ...(options.early && { Early: true }),
      FilterNodes: options.filterNodes,
      FilterTags: options.filterTags,
      Name: name,
      Payload: toBytes(payload),
      RelayFactor: options.relayFactor ?? 0,
      RequestAck: options.requestAck === true,
      Timeout: Math.min(nanoseconds, maxTimeoutNanoseconds),
    };
    return RecordStream.open(this.#link, ['query', request], {
      read: readQueryUpdate,
      signal: options.signal,
      limit: queryUpdateLimit,
      checkEveryMs: this.#replyTimeoutMs,
    });
  }

  /** Updates the agent's tags. Deletions are applied first. Other tags are left unchanged. */
  async updateTags(
    changes: {
      readonly set?: Readonly<Record<string, string>>;
      readonly delete?: readonly string[];
    },
    options?: CallOptions,
  ): Promise<void> {
    const request = { DeleteTags: changes.delete, Tags: changes.set };
    await this.#call('tags', request, options, nothing);
  }

  /**
   * Installs a base64-encoded gossip key on all nodes.
   *
   * @throws {KeyError} If any node fails.
   */
  installKey(key: string, options?: CallOptions): Promise<KeyReport> {
    return this.#keyringRequest('install-key', { Key: key }, options);
  }

  /**
   * Makes an installed key the primary key on all nodes.
   *
   * @throws {KeyError} If any node fails.
   */
  useKey(key: string, options?: CallOptions): Promise<KeyReport> {
    return this.#keyringRequest('use-key', { Key: key }, options);
  }

  /**
   * Removes a key from all nodes. The primary key cannot be removed.
   *
   * @throws {KeyError} If any node fails.
   */
  removeKey(key: string, options?: CallOptions): Promise<KeyReport> {
    return this.#keyringRequest('remove-key', { Key: key }, options);
  }

  /**
   * Lists the keys installed on all nodes.
   *
   * @throws {KeyError} If any node does not respond.
   */
  listKeys(options?: CallOptions): Promise<KeyReport> {
    return this.#keyringRequest('list-keys', undefined, options);
  }

  /**
   * Returns a node's network coordinate, or `undefined` if the agent does not know the node or its
   * coordinate.
   */
  coordinate(node: string, options?: CallOptions): Promise<CoordinateRecord | undefined> {
    return this.#call('get-coordinate', { Node: node }, options, readCoordinate);
  }

  /**
   * Streams the agent's log at `logLevel` (TRACE, DEBUG, INFO, WARN or ERR) and above, starting
   * with the last 512 lines.
   */
  monitor(logLevel = 'INFO', { signal }: CallOptions = {}): Promise<RecordStream<string>> {
    const read = (record: unknown) => text(fields(record)['Log']);
    return RecordStream.open(this.#link, ['monitor', { LogLevel: logLevel }], { read, signal });
  }

  /**
   * Streams cluster events. `filter` is a comma-separated list of event types without spaces, such
   * as `member-join,user:deploy,query`. Default: all events.
   */
  events(
    options: CallOptions & { readonly filter?: string } = {},
  ): Promise<RecordStream<EventRecord>> {
    const respond = async (id: number, payload?: Payload) => {
      const request = { ID: id, Payload: toBytes(payload) };
      await this.#call('respond', request, undefined, nothing);
    };
    return RecordStream.open(this.#link, ['stream', { Type: options.filter ?? '*' }], {
      read: (record) => readEvent(record, respond),
      signal: options.signal,
    });
  }

  /** Returns the agent's name, tags and statistics. */
  stats(options?: CallOptions): Promise<Stats> {
    return this.#call('stats', undefined, options, (reply) =>
      map(reply, (section) => map(section, text)),
    );
  }

  /**
   * Sends a declared request to a plugin of the agent. Only tserf agents have plugins.
   *
   * @param input Up to 1 MiB as JSON, or 4 KiB for a request with the permission `read`.
   * @returns The plugin's output, validated with the request's schema.
   * @throws {CallError} If the plugin is missing, refuses the request or fails. A missing permission is an `RpcError` with the code `REFUSED`.
   * @example
   * ```ts
   * const backups = await client.call(protocol.requests.list, {});
   * ```
   */
  async call<Request extends DeclaredRequest>(
    request: Request,
    input: InputOf<Request>,
    options: RequestOptions = {},
  ): Promise<OutputOf<Request>> {
    const body = callBody(request, await declaredInput(request, input), options);
    const message = {
      Handler: options.handler ?? request.plugin,
      Plugin: request.plugin,
      Request: request.name,
      Version: body.version,
      Input: body.json,
      Bytes: body.bytes,
      SignedCommand: body.signedCommand,
    };
    const payload = await this.#call('handler-request', message, options, (reply) =>
      bytes(fields(reply)['Payload']),
    );
    return requestOutput(request, payload, options);
  }

  /**
   * Lists the agent's event handlers. A Serf agent refuses this request and closes the connection.
   */
  handlers(options?: CallOptions): Promise<readonly HandlerRecord[]> {
    return this.#call('handlers', undefined, options, (reply) =>
      readHandlers(fields(reply)['Handlers']),
    );
  }

  /**
   * Reloads the agent's configuration files, like SIGHUP. Resolves when the reload has finished,
   * even if the files are invalid, so check `errors`. A Serf agent refuses this request and closes
   * the connection.
   */
  reload(options?: CallOptions): Promise<ReloadReport> {
    return this.#call('reload', undefined, options, readReloadReport);
  }

  /**
   * Creates a temporary token for RPC and HTTP. Its `permissions` default to this client's and
   * cannot exceed them. It expires after `ttlMs` (default: one hour, maximum: one day) or when the
   * agent stops. Serf agents do not support this request.
   */
  temporaryToken(
    options: CallOptions & {
      readonly permissions?: readonly string[];
      readonly ttlMs?: number;
    } = {},
  ): Promise<{ readonly token: string; readonly permissions: readonly string[] }> {
    const request = {
      Permissions: options.permissions,
      TTL: Math.round((options.ttlMs ?? 3_600_000) * 1e6),
    };
    return this.#call('token', request, options, (reply) => {
      const { Token, Permissions } = fields(reply);
      return { token: text(Token), permissions: list(Permissions, text) };
    });
  }

  /** Closes the connection. Pending requests are rejected and streams end. Idempotent. */
  close(): Promise<void> {
    return this.#link.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #call<T>(
    command: string,
    body: unknown,
    options: CallOptions | undefined,
    read: (reply: unknown) => T,
  ): Promise<T> {
    const { error, reply } = await this.#link.call(command, body, options);
    if (error !== '') throw new RpcError('REFUSED', error);
    return readReply(reply, read);
  }

  async #keyringRequest(command: string, body: unknown, options?: CallOptions): Promise<KeyReport> {
    const { error, reply } = await this.#link.call(command, body, options);
    const report = readReply(reply, readKeyReport);
    if (error !== '') throw new KeyError(error, report);
    return report;
  }
}

function readReply<T>(reply: unknown, read: (reply: unknown) => T): T {
  try {
    return read(reply);
  } catch (error) {
    throw protocolError(error);
  }
}

const nothing = () => undefined;

/** A missing payload is distinct from an empty one. */
function toBytes(payload: Payload | undefined): Uint8Array | undefined {
  if (payload === undefined || payload instanceof Uint8Array) return payload;
  return Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload));
}

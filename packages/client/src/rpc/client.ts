import type { Duplex } from 'node:stream';
import type { DeclaredRequest, InputOf, OutputOf } from '../calls/define-protocol.js';
import { type Asker, askerOver, type RequestOptions, requestOutput } from '../calls/send.js';
import { callBody } from '../calls/wire.js';
import { bytes, fields, list, map, number, refusals, text } from '../protocol.js';
import { RpcError } from '../wire/rpc-error.js';
import { type CallOptions, Connection, foreignBody, type Link } from './connection.js';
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

export interface ConnectOptions extends CallOptions {
  /**
   * `host:port` of the agent's RPC, or the path of its socket, beginning with `/` or `./`. Default: `/run/tserf/rpc.sock` if this user
   * may open it, else `127.0.0.1:7373`. The private socket of an agent that this user has started (on Windows, its token) is found by `host:port`.
   */
  readonly address?: string | undefined;
  /**
   * Replaces `address` and excludes `reconnect`: a stream that leads to one from {@link Client.openStream}, for example through SSH. Closing
   * the client destroys it.
   */
  readonly stream?: Duplex | undefined;
  /** A token that the agent knows; empty for none. */
  readonly authKey?: string;
  /** Timeout of the connection, handshake and authentication included. Default: 10 s, as in Serf. */
  readonly connectTimeoutMs?: number;
  /** Timeout of each reply. Default: none, because a leave takes up to eleven seconds and a join longer. */
  readonly replyTimeoutMs?: number;
  /**
   * Reconnect when the connection is lost, until the client is closed. Pending requests still fail. Streams and the
   * monitor continue, and their `gaps` count the lost connections. Off by default.
   */
  readonly reconnect?: boolean;
}

/**
 * Which members to list. The patterns are RE2 and the agent adds `^` and `$` (protocol/rpc §8.5). Empty matches all.
 */
export interface MemberFilter {
  /** All must match. A missing tag counts as empty. */
  readonly tags?: Readonly<Record<string, string>>;
  readonly status?: string;
  readonly name?: string;
}

export interface QueryOptions extends CallOptions {
  /** Names of the nodes to ask. Default: all nodes. */
  readonly filterNodes?: readonly string[];
  /** RE2 patterns by tag. Only nodes whose tags match all of them are asked; a pattern may match a part. */
  readonly filterTags?: Readonly<Record<string, string>>;
  /** Whether nodes acknowledge the query. */
  readonly requestAck?: boolean;
  /** Through how many other nodes each response is also sent, 0 to 255. For networks that lose packets. */
  readonly relayFactor?: number;
  /** How long to wait for responses. With 0, the default, the agent chooses by the size of its cluster. */
  readonly timeoutMs?: number;
  /** End the query as soon as all nodes have responded. Serf agents ignore this. */
  readonly early?: boolean;
}

const defaultConnectTimeoutMs = 10_000;

/** Enough for an ack and a response of each node in a cluster of 30,000. */
const queryUpdateLimit = 65_536;

/** Larger numbers are not exact. It is 104 days. */
const longestTimeoutNanoseconds = Number.MAX_SAFE_INTEGER;

/**
 * A connection to an agent of tserf or Serf. Methods reject with an RpcError: REFUSED with the agent's message when the
 * agent refuses the request, CLOSED when the connection is lost. All of them take a `signal`, which ends the wait.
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
  /** Sends a declared query to the plugins of members, and yields their replies. See {@link Asker.ask}. */
  readonly ask: Asker['ask'] = this.#asker.ask;
  /** Sends a declared one-way query. See {@link Asker.tell}. */
  readonly tell: Asker['tell'] = this.#asker.tell;

  private constructor(link: Link, replyTimeoutMs: number | undefined) {
    this.#link = link;
    this.#replyTimeoutMs = replyTimeoutMs;
  }

  /** Connects and authenticates. */
  static async connect(options: ConnectOptions = {}): Promise<Client> {
    const { address, authKey = '', connectTimeoutMs = defaultConnectTimeoutMs } = options;
    const { replyTimeoutMs, signal, reconnect, stream } = options;
    if (reconnect && stream) throw new TypeError('a client cannot reconnect over a given stream');
    const open = ({ signal }: CallOptions) =>
      Connection.open({ address, stream, authKey, connectTimeoutMs, replyTimeoutMs, signal });
    const connection = await open({ signal });
    const link = reconnect ? new ReconnectingLink(connection, open, connectTimeoutMs) : connection;
    return new Client(link, replyTimeoutMs);
  }

  /**
   * Finds and verifies the agent as `connect` does, and resolves to the raw stream after the handshake. A relay forwards it to a client
   * elsewhere, which passes its end to `connect` as `stream`.
   */
  static async openStream(
    options: Pick<ConnectOptions, 'address' | 'connectTimeoutMs' | 'signal'> = {},
  ): Promise<Duplex> {
    const { address, connectTimeoutMs = defaultConnectTimeoutMs, signal } = options;
    const settings = { address, authKey: '', connectTimeoutMs, replyTimeoutMs: undefined, signal };
    return (await Connection.open(settings)).release();
  }

  /** All members that the agent knows, in any order. */
  members(options?: CallOptions): Promise<readonly MemberRecord[]> {
    return this.#call('members', undefined, options, readMembers);
  }

  membersFiltered(filter: MemberFilter, options?: CallOptions): Promise<readonly MemberRecord[]> {
    const { tags = {}, status = '', name = '' } = filter;
    const request = { Name: name, Status: status, Tags: tags };
    return this.#call('members-filtered', request, options, readMembers);
  }

  /**
   * Makes the agent join the cluster at these addresses, and resolves to the number of addresses that it reached. Rejects
   * only when it reached none. With `replay`, the agent also gets earlier user events.
   */
  join(
    addresses: readonly string[],
    options: CallOptions & { readonly replay?: boolean } = {},
  ): Promise<number> {
    const request = { Existing: addresses, Replay: options.replay === true };
    return this.#call('join', request, options, (reply) => number(fields(reply)['Num']));
  }

  /** Makes the agent leave its cluster and exit. */
  async leave(options?: CallOptions): Promise<void> {
    await this.#call('leave', undefined, options, nothing);
  }

  /** Marks a failed member as left. With `prune`, it is removed from the list. */
  async forceLeave(
    node: string,
    options: CallOptions & { readonly prune?: boolean } = {},
  ): Promise<void> {
    const request = { Node: node, Prune: options.prune === true };
    await this.#call('force-leave', request, options, nothing);
  }

  /** Sends a user event to the whole cluster. With `coalesce`, handlers may get only the last of several such events. */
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
   * Sends a query to the cluster. Read the acks and responses from the result with `for await`, which ends with the
   * query.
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
      Timeout: Math.min(nanoseconds, longestTimeoutNanoseconds),
    };
    return RecordStream.open(this.#link, ['query', request], {
      read: readQueryUpdate,
      signal: options.signal,
      limit: queryUpdateLimit,
      checkEveryMs: this.#replyTimeoutMs,
    });
  }

  /** Changes the agent's own tags: first deletes, then sets. Other tags stay. */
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

  /** Adds a key (base64) on all nodes. Rejects with a KeyError unless all nodes succeed. */
  installKey(key: string, options?: CallOptions): Promise<KeyReport> {
    return this.#askForKeys('install-key', { Key: key }, options);
  }

  /** Makes an installed key the primary key on all nodes. Rejects with a KeyError unless all nodes succeed. */
  useKey(key: string, options?: CallOptions): Promise<KeyReport> {
    return this.#askForKeys('use-key', { Key: key }, options);
  }

  /** Removes a key, which must not be the primary key, from all nodes. Rejects with a KeyError unless all nodes succeed. */
  removeKey(key: string, options?: CallOptions): Promise<KeyReport> {
    return this.#askForKeys('remove-key', { Key: key }, options);
  }

  /** Lists the keys of all nodes. Rejects with a KeyError unless all nodes respond. */
  listKeys(options?: CallOptions): Promise<KeyReport> {
    return this.#askForKeys('list-keys', undefined, options);
  }

  /** The network coordinate of a node. `undefined` when the agent does not know the node or its coordinate. */
  coordinate(node: string, options?: CallOptions): Promise<CoordinateRecord | undefined> {
    return this.#call('get-coordinate', { Node: node }, options, readCoordinate);
  }

  /** The agent's log from `logLevel` (TRACE, DEBUG, INFO, WARN or ERR) up: the last 512 lines, then new ones. */
  monitor(logLevel = 'INFO', { signal }: CallOptions = {}): Promise<RecordStream<string>> {
    const read = (record: unknown) => text(fields(record)['Log']);
    return RecordStream.open(this.#link, ['monitor', { LogLevel: logLevel }], { read, signal });
  }

  /** The events of the cluster. `filter` names types, such as `member-join,user:deploy,query`, without blanks. */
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

  /** The agent's name, tags and statistics. */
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
   * @throws {CallError} If the plugin is missing, or refuses or fails. A missing permission is an `RpcError` with the code `REFUSED`.
   * @example
   * const backups = await client.call(protocol.requests.list, {});
   */
  async call<Request extends DeclaredRequest>(
    request: Request,
    input: InputOf<Request>,
    options: RequestOptions = {},
  ): Promise<OutputOf<Request>> {
    const body = callBody(input, options);
    const message = {
      Handler: options.handler ?? request.plugin,
      Plugin: request.plugin,
      Request: request.name,
      Input: body.json,
      Bytes: body.bytes,
      SignedCommand: body.signedCommand,
    };
    const payload = await this.#call('handler-request', message, options, (reply) =>
      bytes(fields(reply)['Payload']),
    );
    return requestOutput(request, payload, options);
  }

  /** The event handlers of the agent. An agent of Serf refuses this and closes the connection. */
  handlers(options?: CallOptions): Promise<readonly HandlerRecord[]> {
    return this.#call('handlers', undefined, options, (reply) =>
      readHandlers(fields(reply)['Handlers']),
    );
  }

  /**
   * Makes the agent read its configuration files again, as SIGHUP does. Resolves when that has finished, also if the files are invalid:
   * check `errors`. An agent of Serf refuses this and closes the connection.
   */
  reload(options?: CallOptions): Promise<ReloadReport> {
    return this.#call('reload', undefined, options, readReloadReport);
  }

  /**
   * Makes a token for RPC and HTTP with the rights `permissions`, by default those of this client, and never more. It ends after `ttlMs`
   * (default: one hour, at most a day), or with the agent. Only agents of tserf have this.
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

  /** Closes the connection. Pending requests fail, and streams end. Closing twice is harmless. */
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

  async #askForKeys(command: string, body: unknown, options?: CallOptions): Promise<KeyReport> {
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
    throw foreignBody(error);
  }
}

const nothing = () => undefined;

/** No payload is not the same as an empty payload. */
function toBytes(payload: Payload | undefined): Uint8Array | undefined {
  if (payload === undefined || payload instanceof Uint8Array) return payload;
  return Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload));
}

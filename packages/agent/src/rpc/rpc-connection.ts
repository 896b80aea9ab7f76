import type { Socket } from 'node:net';
import { DecodeError } from '@msgpack/msgpack';
import {
  commandsWithReply,
  encodeMessage,
  type Fields,
  fields,
  ObjectReader,
  refusals,
  text,
  type Unsigned64,
  unsigned64,
} from '@tserf/client/protocol';
import { freeBytes } from '@tserf/core/free-bytes';
import { after, errorText, printable } from '@tserf/core/internal';
import type { TokenBudget } from '../auth/budget.js';
import type { Action, Permissions } from '../auth/permissions.js';
import type { Agent } from '../node/agent.js';
import type { Log } from '../system/log/log-record.js';
import {
  type Answer,
  bodilessCommands,
  commandHandlers,
  type Session,
} from './command-handlers.js';
import { InOrder } from './in-order.js';
import { neededPermissions } from './needed-permissions.js';
import { Outbox } from './outbox.js';
import { Subscriptions } from './subscriptions.js';

/** Total number of bytes that a client may send before authenticating. */
const unauthenticatedLimitBytes = 4 * 1_024;

/**
 * Request size limits for read-only clients and for other restricted clients. The largest query is
 * 60,000 bytes.
 */
const readerLimitBytes = 8 * 1_024;
const guestLimitBytes = 64 * 1_024;

/**
 * Maximum number of decoded values per request. Legitimate large requests consist mostly of a
 * single payload, whereas lists and maps take about 70 bytes of memory per input byte.
 */
const valueLimit = 65_536;

/**
 * Maximum request size. Serf has no limit, but real requests are much smaller than this
 * (protocol/rpc §13).
 */
const requestLimitBytes = 1_024 * 1_024;

/** A request for a plugin may have a payload of 16 MiB. */
const pluginRequestLimitBytes = 17 * 1_024 * 1_024;

/** The commands that a client sends first on a new connection. */
const greetings: ReadonlySet<string> = new Set(['handshake', 'auth']);

/**
 * These commands wait for other members, so they must not block the next request that uses the same
 * token.
 */
const clusterCommands: ReadonlySet<string> = new Set([
  'query',
  'handler-request',
  'event',
  'respond',
  'tags',
  'join',
  'leave',
  'force-leave',
  'reload',
  'install-key',
  'use-key',
  'remove-key',
  'list-keys',
]);

export interface RpcConnectionOptions {
  readonly host: Agent;
  /** Permissions until the client presents a token. */
  readonly permissions: Permissions;
  readonly budget: TokenBudget;
  readonly reload: Session['reload'];
  /** All of the server's connections, including this one. */
  readonly connections: () => Iterable<RpcConnection>;
  readonly log: Log;
  /** The client's `ip:port`, or `socket`. */
  readonly client: string;
  /** A client that has not authenticated after this time is disconnected. */
  readonly authTimeoutMs: number;
  /** A client that doesn't read its pending data for this long is disconnected. */
  readonly stallTimeoutMs: number;
  readonly onCommand: () => void;
}

/** The header of a request whose body has not arrived. */
interface Request {
  readonly command: string;
  readonly seq: Unsigned64;
  /** Set if the request was refused, in which case its body is ignored. */
  readonly isRefused?: true;
}

/**
 * One client's connection. Requests are handled serially (protocol/rpc §5, §14). Only `event`
 * requests may overlap, because each waits for the engine's thread; events and their responses
 * still stay in order.
 */
export class RpcConnection {
  readonly #socket: Socket;
  readonly #options: RpcConnectionOptions;
  readonly #outbox: Outbox;
  readonly #session: Session;
  readonly #reader = new ObjectReader(unauthenticatedLimitBytes, freeBytes, valueLimit);
  #unauthenticatedBytes = 0;
  /** The previous header. If a header omits a field, the field keeps its previous value. */
  #header: Fields = {};
  #request: Request | undefined;
  readonly #events = new InOrder();
  #hasWarned = false;
  #isClosing = false;
  #isUploadRefused = false;
  #isReloading = false;
  #requestCount = 0;
  /**
   * The client's permissions at the time of its last request. Its open streams may depend on them.
   */
  #usedPermissions: readonly Action[] = [];
  readonly #closed = new AbortController();

  constructor(socket: Socket, options: RpcConnectionOptions) {
    const { host, budget, reload, permissions, log, client, authTimeoutMs, stallTimeoutMs } =
      options;
    this.#socket = socket;
    this.#options = options;
    this.#outbox = new Outbox(socket);
    const subscriptions = new Subscriptions(host, this.#outbox, client);
    const held: Session['held'] = (what) =>
      this.#sharing.reduce((sum, each) => sum + each.#session.subscriptions[what], 0);
    this.#session = {
      host,
      subscriptions,
      budget,
      disconnected: this.#closed.signal,
      reload,
      held,
      permissions,
      log,
      isHandshakeDone: false,
    };

    socket.on('data', (chunk: Buffer) => {
      // Apply backpressure by not reading any more until this chunk has been handled.
      socket.pause();
      void this.#receive(chunk).then(() => this.#isUploadRefused || socket.resume());
    });
    socket.on('end', () => void this.#events.settled.then(() => this.close()));
    const authTimer = after(authTimeoutMs, () => {
      if (!this.isReady) this.disconnect(`no authentication within ${authTimeoutMs / 1_000} s`);
    });
    socket.on('close', () => {
      authTimer.cancel();
      this.#closed.abort();
      subscriptions.stopAll();
    });
    // The client disconnected; `close` follows.
    socket.on('error', () => {});
    // Data in either direction restarts this timer.
    socket.setTimeout(stallTimeoutMs).on('timeout', () => {
      if (socket.writableLength > 0)
        this.disconnect(`the client has not read any data for ${stallTimeoutMs / 1_000} s`);
    });
    // The listener provides paused sockets.
    socket.resume();
  }

  /** Whether the client has completed the handshake and, if a token is required, authenticated. */
  get isReady(): boolean {
    return this.#session.isHandshakeDone && this.permissions.list.length > 0;
  }

  get permissions(): Permissions {
    return this.#session.permissions;
  }

  /**
   * Disconnects a client that has lost a permission because its token was revoked or expired, or
   * the configuration changed.
   */
  checkPermissions(): void {
    if (this.#isClosing || !this.#hasLostPermissions) return;
    // If the client lost permissions through its own `reload` request, stay connected so that it
    // still gets the response.
    if (this.#isReloading) this.#session.subscriptions.stopAll();
    else this.disconnect(`${this.permissions.name} has lost permissions`);
  }

  /** Sends pending data, then disconnects. */
  close(): void {
    this.#isClosing = true;
    this.#session.subscriptions.stopAll();
    this.#socket.destroySoon();
  }

  /** Disconnects immediately. */
  disconnect(reason: string): void {
    const { log, client } = this.#options;
    this.#isClosing = true;
    log('WARN', `agent.ipc: Closing ipc.client: ${client}: ${reason}`);
    this.#socket.destroy();
  }

  async #receive(chunk: Buffer): Promise<void> {
    try {
      this.#reader.push(chunk);
      for (let next = this.#next(); next !== undefined; next = this.#next()) {
        await this.#take(next.object, next.size);
      }
    } catch (error) {
      if (error === this.#closed.signal.reason) return;
      if (
        this.isReady &&
        this.#request?.command === 'handler-request' &&
        !this.permissions.allowsSome('plugin')
      )
        return this.#refuseUpload(this.#request);
      const what =
        this.#request === undefined
          ? 'failed to decode request header'
          : 'Failed to evaluate request: decode failed';
      const reason = error instanceof DecodeError ? `${what}: ${error.message}` : errorText(error);
      this.#options.log('ERR', `agent.ipc: ${printable(reason)}`);
      await this.#events.settled;
      this.close();
    }
  }

  #next(): ReturnType<ObjectReader['next']> {
    if (this.#isClosing) return undefined;
    this.#reader.maxBytes = this.#limitBytes;
    const next = this.#reader.next();
    if (!this.isReady) this.#unauthenticatedBytes += next?.size ?? 0;
    if (this.#unauthenticatedBytes <= unauthenticatedLimitBytes) return next;
    throw new DecodeError(`more than ${unauthenticatedLimitBytes} bytes without authentication`);
  }

  get #hasLostPermissions(): boolean {
    return !this.#usedPermissions.every((permission) => this.permissions.allows(permission));
  }

  /** The connections that share this one's stream and query limits. */
  get #sharing(): RpcConnection[] {
    if (this.permissions.allows('all')) return [this];
    return [...this.#options.connections()].filter(
      ({ permissions }) => permissions.holder === this.permissions.holder,
    );
  }

  get #limitBytes(): number {
    if (!this.isReady) return unauthenticatedLimitBytes;
    if (this.permissions.isReadOnly) return readerLimitBytes;
    const command = this.#request?.command;
    if (command === 'handler-request' && this.permissions.allowsSome('plugin'))
      return pluginRequestLimitBytes;
    const isAnswer = command === 'respond' && this.permissions.allowsSome('respond');
    return isAnswer || this.permissions.allows('all') ? requestLimitBytes : guestLimitBytes;
  }

  async #take(object: unknown, size: number): Promise<void> {
    const request = this.#request;
    if (request === undefined) return this.#takeHeader(object);
    if (!request.isRefused) await this.#execute(request, fields(object), size);
    this.#request = undefined;
  }

  async #takeHeader(object: unknown): Promise<void> {
    const { Command, Seq }: Fields = object === null ? {} : { ...this.#header, ...fields(object) };
    this.#header = { Command, Seq };
    const command = text(Command);
    const seq = unsigned64(Seq);
    this.#options.onCommand();
    if (!this.#session.isHandshakeDone && command !== 'handshake') {
      return this.#refuseAndClose(seq, refusals.handshakeRequired, refusals.handshakeRequired);
    }
    const hasBody = !bodilessCommands.has(command);
    if (!this.isReady && !greetings.has(command)) {
      if (hasBody && commandHandlers.has(command))
        this.#request = { command, seq, isRefused: true };
      this.#warnOnce('agent.ipc: Client sending commands before auth');
      return this.#answer(seq, await this.#inOrder(() => ({ error: refusals.authRequired })));
    }
    if (!commandHandlers.has(command)) {
      const reason = `command '${printable(command.slice(0, 64))}' not recognized`;
      return this.#refuseAndClose(seq, refusals.unsupportedCommand, reason);
    }
    if (hasBody) this.#request = { command, seq };
    else await this.#execute({ command, seq }, {});
  }

  async #execute({ command, seq }: Request, body: Fields, size = 0): Promise<void> {
    const execute = () => this.#executeIfAllowed({ command, seq }, body);
    // Exempt the initial handshake and `auth` from rate limiting, so that a client that is about to
    // authenticate doesn't queue behind anonymous clients.
    const isGreeting = this.#requestCount++ < greetings.size && greetings.has(command);
    if (!this.permissions.allows('all') && !isGreeting) {
      const { holder, isReadOnly } = this.permissions;
      // A query with tag patterns is charged to the budget for the time it takes to start, because
      // every member spends about as long compiling the patterns.
      const hasPatterns = command === 'query' && Object.keys(body['FilterTags'] ?? {}).length > 0;
      if (!clusterCommands.has(command) || (hasPatterns && !isReadOnly)) {
        await this.#events.settled;
        return this.#answer(seq, await this.#inOrder(execute));
      }
      if (isReadOnly) await this.#options.budget.clusterWide(holder, this.#closed.signal, size);
      else await this.#inOrder(() => {});
    }
    if (command !== 'event') {
      await this.#events.settled;
      this.#isReloading = command === 'reload';
      await this.#answer(seq, await execute());
      if (this.#isReloading && this.#hasLostPermissions) this.close();
      this.#isReloading = false;
      return;
    }
    this.#events.add(execute(), (answer) => this.#answer(seq, answer));
    if (this.#events.isFull) await this.#events.settled;
  }

  #inOrder<T>(work: () => T | Promise<T>): Promise<T> {
    return this.#options.budget.local(this.permissions.holder, this.#closed.signal, async () =>
      work(),
    );
  }

  #executeIfAllowed({ command, seq }: Request, body: Fields): Answer | Promise<Answer> {
    const needed = this.permissions.allows('all')
      ? []
      : neededPermissions(command, body, this.#session);
    const lacking = needed.find((action) => !this.permissions.allows(action));
    if (lacking !== undefined) return this.#denial(command, lacking);
    const answer = commandHandlers.get(command)?.(body, this.#session, seq) ?? {};
    this.#usedPermissions = this.permissions.list;
    return answer;
  }

  #denial(command: string, lacking: Action): Answer {
    const error = this.permissions.refusal(lacking);
    this.#warnOnce(`agent.ipc: ${error} (ipc.client: ${this.#options.client})`);
    return { error, reply: commandsWithReply.has(command) ? {} : undefined };
  }

  /**
   * Rejects a request without reading the rest of it. Closing the connection immediately would keep
   * the client from seeing the reason.
   */
  async #refuseUpload({ command, seq }: Request): Promise<void> {
    this.#isUploadRefused = true;
    const timer = after(this.#options.authTimeoutMs, () => this.#socket.destroy());
    this.#socket.once('close', () => timer.cancel());
    await this.#answer(seq, this.#denial(command, 'plugin'));
  }

  async #answer(seq: Unsigned64, { error = '', reply, whenQueued, whenSent }: Answer) {
    const sending = this.#outbox.send(encodeMessage({ Error: error, Seq: seq }, reply));
    whenQueued?.();
    if (this.#socket.destroyed) this.#session.subscriptions.stopAll();
    await sending;
    await whenSent?.();
  }

  async #refuseAndClose(seq: Unsigned64, refusal: string, reason: string): Promise<void> {
    this.#options.log('ERR', `agent.ipc: Failed to evaluate request: ${reason}`);
    await this.#events.settled;
    await this.#answer(seq, { error: refusal });
    this.close();
  }

  #warnOnce(warning: string): void {
    if (!this.#hasWarned) this.#options.log('WARN', warning);
    this.#hasWarned = true;
  }
}

import type { Server, Socket } from 'node:net';
import type { ReloadReport } from '@tserf/client';
import { after, errorText, isLoopback, joinHostPort } from '@tserf/core/internal';
import { TokenBudget } from '../auth/budget.js';
import { displaced } from '../auth/displaced.js';
import type { Permissions } from '../auth/permissions.js';
import type { Agent } from '../node/agent.js';
import type { Log } from '../system/log/log-record.js';
import { limitedLog, RareLog } from '../system/log/rare-log.js';
import { takenPortRemedy } from '../system/port-holder.js';
import { AgentStartError } from '../system/start-error.js';
import { OwnerTokenFile } from './owner-token-file.js';
import { RpcConnection } from './rpc-connection.js';
import type { RpcListener } from './rpc-listener.js';
import { RpcSocket } from './rpc-socket.js';
import type { RpcConfig } from './settings.js';

export interface RpcServerOptions {
  /** Called for each client and for each command. */
  readonly count?: (what: 'accept' | 'command') => void;
  /** Reloads the configuration files. Without it, the command `reload` fails. */
  readonly reload?: (() => Promise<ReloadReport>) | undefined;
  /** See `RpcConnectionOptions`. Default: 10 s. */
  readonly authTimeoutMs?: number;
  /** See `RpcConnectionOptions`. The default is long because Serf never disconnects clients. */
  readonly stallTimeoutMs?: number;
}

/** Maximum number of restricted clients, which is half of the connection limit. */
const guestLimit = 512;

/**
 * Maximum number of log lines per minute about restricted clients. A flood of them would make
 * journald drop the agent's other lines as well.
 */
const guestLogLimit = 300;

/** On shutdown, clients have this long to read their last response. */
const closeTimeoutMs = 1_000;

/** Starts the RPC service of an agent on its port and its socket. */
export async function startRpc(
  agent: Agent<RpcConfig>,
  rpcListener: RpcListener,
  reload: RpcServerOptions['reload'],
): Promise<RpcServer> {
  const { access, telemetry } = agent;
  const server = new RpcServer(rpcListener, agent, {
    reload,
    count: (what) => telemetry.metrics.add(`agent.ipc.${what}`),
  });
  try {
    await server.ready;
  } catch (cause) {
    const message = `Error starting RPC listener: ${errorText(cause)}`;
    const remedy = await takenPortRemedy(cause, '-rpc-addr');
    throw new AgentStartError('RPC_FAILED', message, { cause, remedy });
  }
  const { host, port } = rpcListener.address;
  if (access.anonymous.allows('read') && !isLoopback(host)) {
    const what = access.anonymous.allows('all') ? 'controls' : 'can read the state of';
    const risk = `anyone who can connect to it ${what} this agent`;
    agent.log(
      'WARN',
      `agent.ipc: RPC at ${joinHostPort(host, port)} needs no token: ${risk} (set 'rpc_auth', or listen on 127.0.0.1)`,
    );
  }
  return server;
}

/** Serves RPC clients (protocol/rpc), such as the Serf and tserf CLIs. */
export class RpcServer {
  /**
   * Resolves when the server is accepting clients. Rejects if the port or the configured socket
   * cannot be opened.
   */
  readonly ready: Promise<void>;
  readonly #listener: RpcListener;
  readonly #host: Agent<RpcConfig>;
  readonly #options: RpcServerOptions;
  readonly #connections = new Map<Socket, RpcConnection>();
  readonly #budget = new TokenBudget();
  readonly #guestLog: Log;
  #socket: Promise<RpcSocket | undefined> | undefined;
  #tokenFile: OwnerTokenFile | undefined;
  #hasTriedTokenFile = false;
  #stopWatching = () => {};

  constructor(listener: RpcListener, host: Agent<RpcConfig>, options: RpcServerOptions = {}) {
    this.#listener = listener;
    this.#host = host;
    this.#options = options;
    const notice = 'agent.ipc: Too many client log messages; suppressing them for a minute';
    this.#guestLog = limitedLog(host.log, guestLogLimit, notice);
    this.ready = this.#start();
  }

  /** Flushes pending responses, then disconnects all clients. Idempotent. */
  async stop(): Promise<void> {
    this.#stopWatching();
    this.#tokenFile?.remove();
    for (const connection of this.#connections.values()) connection.close();
    const timeout = after(closeTimeoutMs, () => {
      for (const socket of this.#connections.keys()) socket.destroy();
    });
    await Promise.all([this.#socket?.then((socket) => socket?.close()), this.#listener.close()]);
    timeout.cancel();
  }

  /** A reload that restricts TCP is complete only once the owner has a socket. */
  async reload(): Promise<void> {
    await this.#socket;
  }

  async #start(): Promise<void> {
    const { access } = this.#host;
    await this.#listener.ready;
    // Set up the socket or token file before serving, because clients check for it again once the
    // port responds.
    await this.#admitOwner();
    this.#stopWatching = access.onChange(() => {
      void this.#admitOwner();
      for (const connection of this.#connections.values()) connection.checkPermissions();
    });
    this.#logFailures(this.#listener.server);
    this.#listener.serve((socket) =>
      this.#accept(socket, access.anonymous, formatPeer(socket.remoteAddress, socket.remotePort)),
    );
  }

  /**
   * Whether the user who runs the agent needs a private socket or token file to get full
   * permissions.
   */
  get #isOwnerRestricted(): boolean {
    const { config, access } = this.#host;
    return config.rpcAuth === '' && !access.anonymous.allows('all');
  }

  async #admitOwner(): Promise<void> {
    if (process.platform === 'win32') this.#writeTokenFile();
    else await this.#openSocket();
  }

  #writeTokenFile(): void {
    if (this.#hasTriedTokenFile || !this.#isOwnerRestricted) return;
    this.#hasTriedTokenFile = true;
    const { access, log } = this.#host;
    try {
      this.#tokenFile = new OwnerTokenFile(this.#listener.address, access);
      this.#logOwnerAccess(`Wrote a token for this user to ${this.#tokenFile.path}`);
    } catch (error) {
      const remedy = 'listen on 127.0.0.1, or create a token with "tserf token new"';
      log('WARN', `agent.ipc: Cannot write a token for this user: ${errorText(error)} (${remedy})`);
    }
  }

  /** Opens `rpc_socket`, or a private socket if the owner needs one. */
  async #openSocket(): Promise<void> {
    if (this.#socket !== undefined) return;
    const { config, access, log } = this.#host;
    const accept = (socket: Socket) => this.#accept(socket, access.owner, 'socket');
    if (config.rpcSocket !== undefined) this.#socket = RpcSocket.open(config.rpcSocket, accept);
    else if (this.#isOwnerRestricted)
      this.#socket = RpcSocket.openPrivate(this.#listener.address, accept).catch((error) => {
        const remedy = "set 'rpc_socket', or use a token";
        log('WARN', `agent.ipc: Cannot open a socket: ${errorText(error)} (${remedy})`);
        return undefined;
      });
    const socket = await this.#socket;
    if (socket === undefined) return;
    this.#logFailures(socket.server);
    this.#logOwnerAccess(`Listening on ${socket.path}`);
  }

  #logOwnerAccess(how: string): void {
    const { access, log } = this.#host;
    const [permission = 'none'] = access.anonymous.list;
    log('INFO', `agent.ipc: ${how}; permissions over TCP without a token: ${permission}`);
  }

  #logFailures(server: Server): void {
    const failed = 'agent.ipc: Failed to accept client';
    const rareLog = new RareLog(this.#host.log);
    server.on('error', ({ message }) => rareLog.write('ERR', `${failed}: ${message}`));
    server.on('drop', () =>
      rareLog.write(
        'WARN',
        `${failed}: the limit of ${server.maxConnections} clients has been reached`,
      ),
    );
  }

  #accept(socket: Socket, permissions: Permissions, client: string): void {
    const { authTimeoutMs = 10_000, stallTimeoutMs = 60_000, count = () => {} } = this.#options;
    count('accept');
    this.#makeRoom();
    const log = permissions.allows('all') ? this.#host.log : this.#guestLog;
    const connection = new RpcConnection(socket, {
      host: this.#host,
      permissions,
      log,
      client,
      authTimeoutMs,
      stallTimeoutMs,
      budget: this.#budget,
      reload: this.#options.reload,
      connections: () => this.#connections.values(),
      onCommand: () => count('command'),
    });
    this.#connections.set(socket, connection);
    socket.once('close', () => this.#connections.delete(socket));
    log('INFO', `agent.ipc: Accepted client: ${client}`);
  }

  #makeRoom(): void {
    const guests = [...this.#connections]
      .filter(
        ([socket, { isReady, permissions }]) =>
          !socket.destroyed && !(isReady && permissions.allows('all')),
      )
      .map(([, connection]) => [connection, connection.permissions.holder] as const);
    if (guests.length >= guestLimit)
      displaced(guests)?.disconnect(
        `more than ${guestLimit} clients without full permissions are connected`,
      );
  }
}

/**
 * Formats a client address as `ip:port`. IPv4 clients of a dual-stack listener are shown with their
 * plain IPv4 address.
 */
function formatPeer(address = '', port = 0): string {
  return joinHostPort(address.replace(/^::ffff:(?=\d+\.)/, ''), port);
}

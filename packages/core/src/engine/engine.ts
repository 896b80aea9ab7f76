import { randomFillSync } from 'node:crypto';
import type { Socket } from 'node:net';
import { systemErrorText } from '../common/error-text.js';
import { isLoopback, joinHostPort } from '../common/host-port.js';
import { after, within } from '../common/timer.js';
import { type AdvertiseChoice, addressInPeerSubnet } from '../net/advertise.js';
import { accepted, type Connection, ConnectionError, Dialer } from '../net/connection.js';
import { defaultInterface, type NetworkAddress, networkAddresses } from '../net/interfaces.js';
import { parseJoinAddress } from '../net/join-address.js';
import { Resolver } from '../net/resolver.js';
import type { Transport } from '../net/transport.js';
import type { ThreadState } from '../serf/input.js';
import { endpointOfMember, isAt } from '../serf/member.js';
import { SerfNode } from '../serf/serf-node.js';
import type { KnownPeer } from '../serf/snapshot/restored-state.js';
import { statsOf } from '../swim/metrics.js';
import type { NodeMetrics } from '../swim/node-metrics.js';
import type { Random } from '../swim/random.js';
import { addressBytes, type Endpoint, sameEndpoint } from '../wire/endpoint.js';
import { freeBytes } from '../wire/free-bytes.js';
import { Networks } from '../wire/networks.js';
import { AddressWatch } from './address-watch.js';
import { watchDescriptors } from './descriptor-watch.js';
import { type EngineParts, picksAddress, prepare } from './engine-parts.js';
import type { Snapshot } from './files/snapshot.js';
import { joinAll, rejoin } from './join.js';
import { observeNode } from './metrics.js';
import { OfflineGate } from './offline-gate.js';
import type { EngineCommand, EngineNotice, EngineOptions, EngineResult } from './protocol.js';
import { type Core, Shell } from './shell.js';
import { ExchangeError } from './streams/exchanges.js';
import { TimerQueue } from './timer-queue.js';
import type { Application, Intercept, World } from './world.js';

/** How long a node that has left may take to deliver its last responses. */
const flushLimitMs = 1_000;

/**
 * Runs one node with real sockets and a real clock, either in a worker thread or in the
 * application's thread.
 */
export class Engine {
  readonly #parts: EngineParts;
  readonly #transport: Transport;
  readonly #node: SerfNode;
  readonly #shell: Shell;
  readonly #timers: TimerQueue;
  readonly #random = secureRandom();
  readonly #resolver = new Resolver();
  readonly #dialer = new Dialer();
  readonly #notify: (notice: EngineNotice) => void;
  readonly #gate = new OfflineGate();
  readonly #addressWatch: AddressWatch | undefined;
  /** Joins run one at a time (protocol/serf §10.1). */
  #joins: Promise<void> = this.#gate.opened;
  /** Whether the members in the snapshot are being contacted. */
  #isRejoining = false;
  #isClosed = false;
  #closing: Promise<void> | undefined;

  /**
   * Binds the sockets and starts the node. On failure, it releases the ports and rejects with an
   * EngineStartError.
   */
  static async start(
    options: EngineOptions,
    application: Application,
    intercept: Intercept = (world) => world,
  ): Promise<Engine> {
    const parts = await prepare(options);
    try {
      return new Engine(parts, application, intercept);
    } catch (error) {
      await Promise.all([parts.transport.close(), parts.snapshot?.close()]);
      throw error;
    }
  }

  private constructor(
    parts: EngineParts,
    { notify, hasRoomFor }: Application,
    intercept: Intercept,
  ) {
    const { options, serf, seal, transport, choice, snapshot } = parts;
    this.#parts = parts;
    this.#notify = notify;
    this.#transport = transport;
    this.#timers = new TimerQueue({
      nowMs: () => performance.now(),
      after: (delayMs, run) => {
        const timer = after(delayMs, () => this.#guard(run));
        return () => timer.cancel();
      },
      nextTurn: (run) => setImmediate(() => this.#guard(run)),
      packetsSeen: () => transport.udp.received,
    });
    const { keys, keyringFile } = options;
    const persistsKeys = keyringFile !== undefined;
    this.#node = new SerfNode(serf, this.#random, snapshot?.restored, keys, persistsKeys);
    const world: World = {
      nowMs: () => performance.now(),
      wallClockMs: () => Date.now(),
      at: (atMs, run) => this.#timers.at(atMs, run),
      send: (packet, to, failed) =>
        transport.udp.send(packet, to, failed && ((error) => this.#guard(() => failed(error)))),
      dial: (to, timeoutMs) => this.#dial(to, timeoutMs),
      lookUp: (address) => this.#lookUp(address),
      stalledMs: () => this.#timers.stalledMs(),
      notify,
      hasRoomFor,
    };
    this.#shell = new Shell(
      {
        node: options.node,
        own: () => this.#own,
        isAddressMissing: () => this.#addressWatch?.explainsLostAcks() ?? false,
        keyringFile: options.keyringFile,
        nameAt: (at) => this.#node.members().find((member) => isAt(member, at))?.name,
        member: (name) => this.#node.member(name),
        isTserf: (name, at) => this.#node.isTserf(name, at),
        streamTimeoutMs: serf.swim.streamTimeoutMs,
        seal,
        allowedSources:
          options.allowedNetworks.length === 0 ? undefined : new Networks(options.allowedNetworks),
      },
      snapshot === undefined ? this.#node : recorded(this.#node, snapshot),
      intercept(world, {
        name: options.node,
        node: this.#node,
        feed: (input) => this.#guard(() => this.#shell.feed(input)),
      }),
      (error) => this.#die(error),
    );
    observeNode(this.#node, transport.udp);
    this.metrics.observe('timers', () => this.#timers.size);
    this.#logStart(choice);
    snapshot?.follow(this.#node, (line) => this.#shell.log.write(line));
    // Start before listening, so that this node announces itself before it handles any message.
    this.#shell.feed({ type: 'start' });
    this.#listen();
    notify({
      type: 'started',
      local: this.#node.local,
      bind: { host: options.bind.host, port: transport.port },
    });
    this.#addressWatch = this.#watchAddress();
    watchDescriptors(
      (delayMs, run) => this.#timers.at(performance.now() + delayMs, run),
      (areExhausted) => this.#shell.feed({ type: 'descriptorsChanged', areExhausted }),
    );
    if (!options.startOffline) this.#goOnline();
  }

  /** The address that this node advertises now. */
  get #own(): Endpoint {
    return endpointOfMember(this.#node.local);
  }

  #watchAddress(): AddressWatch | undefined {
    const { options, choice, network } = this.#parts;
    const canMove = options.followsAddress && picksAddress(options);
    return AddressWatch.start(choice.host, network, {
      world: { nowMs: () => performance.now(), at: (atMs, run) => this.#timers.at(atMs, run) },
      report: (host, isGone) =>
        this.#guard(() => this.#notify({ type: 'ownAddress', host, isGone, canMove })),
      networkAddresses,
      defaultInterface,
      move: canMove ? (to) => this.#guard(() => this.#move(to)) : undefined,
      failed: (error) => this.#die(error),
    });
  }

  /** Advertises another address. The sockets are bound to all addresses, so they stay open. */
  #move(to: NetworkAddress): void {
    if (this.#node.state !== 'alive') return;
    const { host, port } = this.#own;
    const text = `memberlist: Advertising ${joinHostPort(to.address, port)} (private address of interface ${to.interface}) instead of ${host}`;
    this.#shell.log.write({ level: 'INFO', text });
    this.#shell.feed({ type: 'move', address: addressBytes(to.address, 'mapped') });
    // The members that this node lists as failed get no gossip from it.
    const peers = this.#node
      .members()
      .filter(({ name, status }) => name !== this.#parts.options.node && status !== 'left')
      .map((member) => ({ name: member.name, endpoint: endpointOfMember(member) }));
    if (peers.length > 0) this.#rejoin(peers).catch((error) => this.#die(error));
  }

  #goOnline(): void {
    if (this.#gate.isOpen) return;
    this.#gate.open();
    const previous = this.#parts.snapshot?.previous ?? [];
    if (previous.length === 0) return;
    this.#isRejoining = true;
    this.#rejoin(previous).then(
      () => {
        this.#isRejoining = false;
        this.#guard(() => this.#shell.feed({ type: 'rejoinEnded' }));
      },
      (error) => this.#die(error),
    );
  }

  /**
   * Opens an outbound stream. An offline node knows no members, but its timers may still try to
   * reach peers from before a restart.
   */
  #dial(to: Endpoint, timeoutMs: number): Promise<Connection> {
    if (this.#isClosed) return Promise.reject(new ConnectionError('this node is shut down'));
    if (this.#gate.isOpen) return this.#dialer.dial(to, timeoutMs);
    return Promise.reject(new ConnectionError('this node is not online yet'));
  }

  #logStart(choice: AdvertiseChoice): void {
    const { options } = this.#parts;
    if (options.bind.port === 0) {
      const text = `memberlist: Using dynamic bind port ${this.#transport.port}`;
      this.#shell.log.write({ level: 'DEBUG', text });
    }
    const where = joinHostPort(choice.host, choice.port);
    const text = `memberlist: Advertising ${where} (${choice.reason})`;
    this.#shell.log.write({ level: 'INFO', text });
  }

  #listen(): void {
    const { streamTimeoutMs } = this.#parts.serf.swim;
    const listener = this.#gate.guard({
      packet: (bytes, from) => this.#guard(() => this.#shell.receivePacket(bytes, from)),
      stream: (socket: Socket) => {
        const connection = accepted(socket, streamTimeoutMs);
        if (connection !== undefined) this.#guard(() => this.#shell.receiveStream(connection));
      },
      error: (error) => {
        const text = `memberlist: socket error: ${systemErrorText(error)}`;
        this.#shell.log.write({ level: 'ERR', text, limit: 'socket' });
      },
    });
    this.#transport.listen(listener);
  }

  /** Executes a command. Its result, if it has one, is delivered in a `done` notice. */
  execute(command: Exclude<EngineCommand, { type: 'start' | 'received' | 'pong' }>): void {
    if (command.type === 'batch') {
      this.#guard(() => this.#shell.calls.send(command));
      return;
    }
    if (this.#isClosed && command.type !== 'shutdown') {
      this.#done(command.request, { type: 'error', message: 'the node is shut down' });
      return;
    }
    switch (command.type) {
      case 'join':
        this.#joins = this.#joins
          .then(() => this.#join(command))
          .catch((error) => this.#die(error));
        break;
      case 'goOnline':
        this.#guard(() => this.#goOnline());
        this.#done(command.request, { type: 'ok' });
        break;
      case 'seekSeeds':
        this.#guard(() => this.#shell.feed({ ...command, isRejoining: this.#isRejoining }));
        this.#done(command.request, { type: 'ok' });
        break;
      case 'leave':
        if (this.#node.state === 'alive') this.#parts.snapshot?.leave();
        this.#guard(() => this.#shell.feed(command));
        break;
      case 'forceLeave':
      case 'updateTags':
      case 'userEvent':
      case 'query':
      case 'endQuery':
      case 'keys':
        this.#guard(() => this.#shell.feed(command));
        break;
      case 'respond':
        this.#guard(() => this.#shell.feed(command));
        freeBytes(command.payload);
        break;
      case 'stats':
        this.#done(command.request, { type: 'stats', stats: this.#stats() });
        break;
      case 'metrics': {
        const metrics = this.metrics.read();
        this.#done(command.request, { type: 'metrics', metrics });
        break;
      }
      case 'coordinate': {
        const coordinate = this.#node.coordinate(command.node);
        this.#done(command.request, { type: 'coordinate', coordinate });
        break;
      }
      case 'shutdown':
        void this.close().then(() => this.#done(command.request, { type: 'ok' }));
        break;
      default:
        command satisfies never;
    }
  }

  threadChanged(state: ThreadState): void {
    this.#guard(() => this.#shell.feed({ type: 'threadChanged', state }));
  }

  async #join({
    request,
    addresses,
    replay,
  }: Extract<EngineCommand, { type: 'join' }>): Promise<void> {
    if (this.#node.state !== 'alive' || this.#isClosed) {
      const message = "Serf can't Join after Leave or Shutdown";
      this.#done(request, { type: 'error', message });
      return;
    }
    const result = await joinAll(addresses, {
      defaultPort: this.#transport.port,
      addressesOf: (host) => this.#resolver.addressesOf(host),
      pushPull: async (to) => {
        this.#refuseRemoteFromLoopback(to);
        await this.#shell.join(to, replay);
        this.#warnOfOtherNetwork(to);
      },
      log: (line) => this.#shell.log.write(line),
    });
    if (result.contacted > 0 && !this.#isClosed) {
      this.#shell.feed({ type: 'joinCompleted', contacted: result.contacted });
    }
    this.#done(request, { type: 'joined', ...result });
  }

  /**
   * Refuses to join a remote machine while this node advertises a loopback address. The peer would
   * accept the join, but would then be unable to reach this node and mark it as failed.
   */
  #refuseRemoteFromLoopback({ host }: Endpoint): void {
    const own = this.#own.host;
    if (!isLoopback(own) || isLoopback(host)) return;
    if (networkAddresses().some(({ address }) => address === host)) return;
    throw new ExchangeError(
      `other machines cannot reach this node at ${own}: set "bind" to a non-loopback address`,
    );
  }

  /**
   * Warns if this node reached the peer over a different interface than the one it advertises. The
   * join succeeds anyway, but probes go to the advertised address.
   */
  #warnOfOtherNetwork({ host }: Endpoint): void {
    const own = this.#own.host;
    const nearer =
      picksAddress(this.#parts.options) && addressInPeerSubnet(host, own, networkAddresses());
    if (!nearer) return;
    const text =
      `memberlist: Joined ${host} over ${nearer.interface}, but this node advertises ${own} on another ` +
      `interface. If members report it as failed, set -advertise=${nearer.address}`;
    this.#shell.log.write({ level: 'WARN', text, limit: 'other network', lasting: true });
  }

  async #lookUp(text: string): Promise<readonly Endpoint[]> {
    await this.#gate.opened;
    const { host, port } = parseJoinAddress(text, this.#transport.port);
    const hosts = await this.#resolver.addressesOf(host);
    return hosts.map((address) => ({ host: address, port }));
  }

  /** Rejoins the members known before a restart or a move (protocol/serf §10.8). */
  async #rejoin(previous: readonly KnownPeer[]): Promise<void> {
    const { options } = this.#parts;
    // Recognize this node by its address as well as its name, because it may have been renamed.
    const isSelf = ({ name, endpoint }: KnownPeer) =>
      name === options.node || sameEndpoint(endpoint, this.#own);
    const others = previous.filter((peer) => !isSelf(peer));
    const isWanted = () => !this.#isClosed && this.#node.state === 'alive';
    const hasJoined = await rejoin(others, {
      random: this.#random,
      // Request a replay of missed events. Events that were already delivered are deduplicated by
      // Lamport time.
      pushPull: (to) => this.#shell.join(to, true),
      log: (line) => this.#shell.log.write(line),
      isWanted,
    });
    // Unlike Serf, announce the join so that the others refresh their view of this node
    // (protocol/serf §24, 5).
    if (hasJoined && isWanted()) this.#shell.feed({ type: 'joinCompleted', contacted: 1 });
  }

  /** This node's metrics registry. */
  get metrics(): NodeMetrics {
    return this.#node.metrics;
  }

  /** Serf's statistics (protocol/serf §20.1), plus tserf's own metrics. */
  #stats(): Record<string, string> {
    return {
      ...this.#node.stats(),
      encrypted: String(this.#parts.seal.keyring?.enabled ?? false),
      ...this.#shell.keyStats(),
      ...statsOf(this.metrics.read()),
    };
  }

  /**
   * Closes the sockets and cancels the timers. Resolves once the port is released. Without a prior
   * `leave`, other members will report this node as failed.
   */
  close(): Promise<void> {
    this.#closing ??= this.#shutDown();
    return this.#closing;
  }

  async #shutDown(): Promise<void> {
    if (this.#node.state === 'left') {
      await within(flushLimitMs, this.#shell.sent(), undefined);
      this.#shell.sayGoodbye();
    } else {
      this.#shell.log.write({ level: 'WARN', text: 'serf: Shutdown without a Leave' });
    }
    return this.#release();
  }

  #release(): Promise<void> {
    this.#isClosed = true;
    this.#timers.stop();
    this.#dialer.close();
    const { snapshot } = this.#parts;
    const closing = [this.#transport.close(), this.#shell.close(), snapshot?.close()];
    return Promise.all(closing).then(() => undefined);
  }

  #done(request: number, result: EngineResult): void {
    this.#notify({ type: 'done', request, result });
  }

  /**
   * Calls `run` and stops the engine if it throws. An exception is a bug that leaves the engine in
   * an unknown state.
   */
  #guard(run: () => void): void {
    if (this.#isClosed) return;
    try {
      run();
    } catch (error) {
      this.#die(error);
    }
  }

  #die(cause: unknown): void {
    if (this.#isClosed) return;
    const error = cause instanceof Error ? cause : new Error(String(cause));
    this.#shell.log.write({ level: 'ERR', text: `serf: the engine stopped: ${error.message}` });
    this.#closing = this.#release();
    this.#notify({ type: 'died', message: error.message, stack: error.stack });
  }
}

/** Wraps the node so that its outputs are recorded in the snapshot. */
function recorded(node: SerfNode, snapshot: Snapshot): Core {
  return {
    metrics: node.metrics,
    handle: (input, nowMs) => {
      const outputs = node.handle(input, nowMs);
      snapshot.record(outputs);
      return outputs;
    },
  };
}

/**
 * Returns a cryptographically secure random source. Sequence numbers and target selection depend on
 * it, and an attacker who could predict those could forge acks. Random bytes are fetched in bulk
 * for speed.
 */
function secureRandom(): Random {
  const pool = new Uint32Array(2_048);
  let next = pool.length;
  return () => {
    if (next >= pool.length) {
      randomFillSync(pool);
      next = 0;
    }
    const high = pool[next] ?? 0;
    const low = pool[next + 1] ?? 0;
    next += 2;
    return ((high >>> 5) * 2 ** 26 + (low >>> 6)) / 2 ** 53;
  };
}

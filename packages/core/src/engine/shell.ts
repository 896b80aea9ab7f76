import { systemErrorText } from '../common/error-text.js';
import { AddressError, joinHostPort } from '../common/host-port.js';
import type { Connection } from '../net/connection.js';
import type { SerfInput } from '../serf/input.js';
import type { SerfEffect, SerfOutput } from '../serf/output.js';
import type { SerfTimer } from '../serf/timer.js';
import type { NodeMetrics } from '../swim/node-metrics.js';
import { DecodeError } from '../wire/decode-error.js';
import type { Endpoint } from '../wire/endpoint.js';
import { decodeMessage } from '../wire/message-codec.js';
import type { GossipMessage } from '../wire/messages.js';
import { ownedBytes } from '../wire/msgpack-reader.js';
import type { Networks } from '../wire/networks.js';
import { openPacket, type PacketSeal, sealPacket } from '../wire/packet.js';
import { Calls, type CallsOptions } from './calls.js';
import { KeyringWriter } from './files/keyring-writer.js';
import { KeyWatch } from './key-watch.js';
import { Log } from './log.js';
import { reportLine } from './log-text.js';
import { countEvent, countedConnection } from './metrics.js';
import { eventNotice, toWallClock } from './notices.js';
import { OutgoingMessages } from './outgoing-messages.js';
import { AcceptedPipelines } from './pipelines/accepted-pipelines.js';
import { Senders } from './pipelines/senders.js';
import { WatchStreams } from './pipelines/watch-streams.js';
import { AcceptedStreams } from './streams/accepted-streams.js';
import { DialedStreams } from './streams/dialed-streams.js';
import {
  Exchanges,
  ForeignPeerError,
  isStreamFailure,
  type StreamOptions,
  type StreamParts,
} from './streams/exchanges.js';
import type { World } from './world.js';

/** The part of a SerfNode that the shell uses. */
export interface Core {
  readonly metrics: NodeMetrics;
  handle(input: SerfInput, nowMs: number): SerfOutput[];
}

export interface ShellOptions extends StreamOptions, CallsOptions {
  /** Packets and streams from other networks are dropped and counted; `undefined` allows all. */
  readonly allowedSources: Networks | undefined;
  /** The file that persists the keyring. Without it, key changes are lost when the node stops. */
  readonly keyringFile: string | undefined;
  /** The name of the member at an address, if there is one. */
  readonly nameAt: (at: Endpoint) => string | undefined;
  /** Whether the member at this address is known to run tserf. */
  readonly isTserf: (node: string, at: Endpoint) => boolean;
  /** Whether acks can't arrive because this node's address is missing. UDP is not to blame then. */
  readonly isAddressMissing?: () => boolean;
}

/**
 * Packets below this size, such as pings and acks, aren't compressed. It would cost time and save a
 * few bytes at best.
 */
const smallPacketBytes = 256;

/**
 * Feeds inputs to the pure core and executes its outputs. This is the only place where the core
 * meets the sockets.
 */
export class Shell {
  readonly log: Log;
  readonly calls: Calls;
  readonly #options: ShellOptions;
  readonly #core: Core;
  readonly #metrics: NodeMetrics;
  readonly #world: World;
  readonly #exchanges: Exchanges;
  readonly #dialed: DialedStreams;
  readonly #accepted: AcceptedStreams;
  readonly #outgoing: OutgoingMessages;
  readonly #pipelines: AcceptedPipelines;
  readonly #watches: WatchStreams;
  readonly #smallSeal: PacketSeal;
  /** Undefined without encryption. */
  readonly #keyWatch: KeyWatch | undefined;
  readonly #keyringWriter: KeyringWriter | undefined;
  readonly #failed: (error: unknown) => void;
  #hasLoggedFamilies = false;
  /** The most recently sealed packet and its inputs, cached for reuse. */
  #latest:
    | {
        readonly parts: readonly Uint8Array[];
        readonly checksum: boolean;
        readonly packet: Uint8Array;
      }
    | undefined;

  /** `failed` is called when background work throws an unexpected error, which indicates a bug. */
  constructor(options: ShellOptions, core: Core, world: World, failed: (error: unknown) => void) {
    this.#options = options;
    this.#smallSeal = { ...options.seal, compression: false };
    this.#core = core;
    this.#metrics = core.metrics;
    this.#world = world;
    this.#failed = failed;
    this.log = new Log(world);
    const log = this.log.write.bind(this.log);
    const { keyringFile: path, seal } = options;
    this.#keyWatch = seal.keyring && new KeyWatch({ ...options, keyring: seal.keyring, log });
    const keyWatch = this.#keyWatch;
    if (keyWatch) this.#metrics.observe('encryption_failures', () => keyWatch.failures);
    this.#keyringWriter =
      path === undefined
        ? undefined
        : new KeyringWriter({
            path,
            log,
            failed: () => this.#metrics.add('failed_keyring_writes'),
          });
    void this.#keyringWriter?.warnIfReadOnly();
    const parts: StreamParts = {
      world: {
        nowMs: () => world.nowMs(),
        at: (atMs, run) => world.at(atMs, run),
        dial: (to, timeoutMs) => this.#dial(to, timeoutMs),
      },
      log: this.log,
      metrics: this.#metrics,
      keyWatch: this.#keyWatch,
      feed: (input) => this.feed(input),
      runInBackground: (task) => this.#runInBackground(task),
    };
    this.#exchanges = new Exchanges(parts.feed);
    this.#dialed = new DialedStreams(options, parts, this.#exchanges);
    this.#accepted = new AcceptedStreams(options, parts, this.#exchanges, (...pipeline) =>
      this.#runInBackground(this.#pipelines.serve(...pipeline)),
    );
    const senders = new Senders(options, parts, (node, lane) => {
      if (lane === 'calls') world.notify({ type: 'callsBroken', node });
    });
    this.#outgoing = new OutgoingMessages({
      ...parts,
      senders,
      dialed: this.#dialed,
      isTserf: options.isTserf,
    });
    this.calls = new Calls(options, { world, log: this.log, outgoing: this.#outgoing });
    this.#pipelines = new AcceptedPipelines(options, parts, {
      admit: (peer) => this.calls.admit(peer),
      receive: (frame, peer) => {
        for (const message of frame.messages) {
          if (message.type !== 'serf') continue;
          const user = { type: 'user', body: message.payload } as const;
          this.feed({ type: 'message', message: user, from: peer.endpoint, via: 'stream' });
        }
        return this.calls.receive(frame, peer);
      },
    });
    this.#watches = new WatchStreams(options, parts);
  }

  feed(input: SerfInput, nowMs: number = this.#world.nowMs()): void {
    for (const output of this.#core.handle(input, nowMs)) this.#perform(output);
  }

  /** Handles a datagram. Invalid ones are counted and logged, and never get a reply. */
  receivePacket(packet: Uint8Array, from: Endpoint): void {
    const nowMs = this.#world.nowMs();
    this.#metrics.add('memberlist.udp.received', packet.length);
    if (!this.#isAllowed(from)) return;
    const opened = this.#readOrRefuse(from, () => openPacket(packet, this.#options.seal));
    if (opened === undefined) return;
    this.#keyWatch?.opened(from, nowMs);
    for (const part of opened.parts) {
      const message = this.#readOrRefuse(from, () => decodeMessage(part));
      if (message !== undefined) this.#feedMessage(message, from, nowMs);
    }
    for (const error of opened.rejected) this.#refusePacket(error, from);
  }

  #feedMessage(message: GossipMessage, from: Endpoint, nowMs: number): void {
    this.feed({ type: 'message', message, from, via: 'packet' }, nowMs);
  }

  /** Handles an accepted stream. */
  receiveStream(connection: Connection): void {
    if (!this.#isAllowed(connection.remote)) {
      connection.destroy();
      return;
    }
    this.#metrics.add('memberlist.tcp.accept');
    this.#runInBackground(this.#accepted.accept(countedConnection(connection, this.#metrics)));
  }

  /**
   * Joins through a push/pull with `to`. With `replay`, past user events are delivered as well.
   * Rejects with a ConnectionError or an ExchangeError.
   */
  async join(to: Endpoint, replay: boolean): Promise<void> {
    try {
      await this.#dialed.pushPull(to, true, !replay);
    } catch (error) {
      const outcome = error instanceof ForeignPeerError ? 'refused' : 'failed';
      this.feed({ type: 'joinAnswered', from: to, outcome });
      throw error;
    }
    this.feed({ type: 'joinAnswered', from: to, outcome: 'reached' });
  }

  /** Resolves once the messages that are being sent over TCP have arrived or failed. */
  sent(): Promise<void> {
    return this.#outgoing.emptied();
  }

  /** Tells the members that hold a stream to this node that its end is no crash. */
  sayGoodbye(): void {
    this.#pipelines.sayGoodbye();
  }

  /** Resolves once the keyring has been written or the write has failed. */
  async close(): Promise<void> {
    this.#outgoing.close();
    await this.#keyringWriter?.close();
  }

  /** Encryption statistics. Empty without encryption. */
  keyStats(): Record<string, string> {
    if (this.#keyWatch === undefined) return {};
    return { isolated: String(this.#keyWatch.isIsolated(this.#world.nowMs())) };
  }

  #perform(output: SerfOutput): void {
    switch (output.type) {
      case 'packet':
        this.#sendPacket(output);
        break;
      case 'schedule': {
        const { timer } = output;
        this.#world.at(output.atMs, () => this.#timerDue(timer));
        break;
      }
      case 'streamProbe':
        this.#runInBackground(this.#dialed.probe(output.to, output.ping, output.deadlineMs));
        break;
      case 'pushPull':
        this.#runInBackground(this.#pushPullInBackground(output));
        break;
      case 'lookUp':
        this.#runInBackground(this.#lookUp(output.address));
        break;
      case 'contact':
        this.#runInBackground(this.#contact(output));
        break;
      case 'peerForgotten':
        // Only the snapshot needs this output, and it reads the core's outputs directly.
        break;
      case 'pushPullSend':
        this.#exchanges.stateFor(output.exchange, output.state);
        break;
      case 'pushPullMerged':
        this.#exchanges.merged(output.exchange, output.refusal);
        break;
      case 'streamUser': {
        const { node, to, message: payload, deadlineMs } = output;
        this.#outgoing.sendSerf({ node, to, deadlineMs }, payload);
        break;
      }
      case 'watch':
        this.#runInBackground(this.#watches.watch(output));
        break;
      case 'unwatch':
        this.#watches.unwatch(output.watch);
        break;
      case 'checkPort':
        this.#runInBackground(this.#watches.checkPort(output));
        break;
      case 'keyringChanged':
        this.#changeKeys(output);
        break;
      case 'event':
        countEvent(this.#metrics, output.event);
        this.#world.notify({ type: 'event', event: eventNotice(output.event, this.#world) });
        break;
      case 'memberChanged':
        this.#world.notify(output);
        break;
      case 'queryStarted': {
        const { request, deadlineMs } = output;
        const deadline = toWallClock(deadlineMs, this.#world);
        this.#world.notify({ type: 'queryStarted', request, deadline });
        break;
      }
      case 'queryResponse':
        this.#world.notify({
          ...output,
          payload: output.payload && ownedBytes(output.payload),
        });
        break;
      case 'keysDone': {
        const { request, report } = output;
        this.#world.notify({ type: 'done', request, result: { type: 'keys', report } });
        break;
      }
      case 'queryAck':
      case 'queryDone':
      case 'joinState':
      case 'nameClaimed':
      case 'conflictLost':
      case 'memberForgotten':
        this.#world.notify(output);
        break;
      case 'done': {
        const { request, error } = output;
        const result = error === undefined ? okay : ({ type: 'error', message: error } as const);
        this.#world.notify({ type: 'done', request, result });
        break;
      }
      case 'report':
        if (output.code === 'tooOld')
          this.#world.notify({ type: 'eventsLost', cause: 'late', count: 1 });
        // Rejected merges are logged by the stream code, which knows the peer's address.
        if (output.code === 'mergeRefused' || this.log.drops(output.code)) break;
        if (output.code === 'streamProbeOnly' && this.#options.isAddressMissing?.()) break;
        this.log.write(reportLine(output));
        break;
      default:
        output satisfies never; // fails to compile if an output is unhandled
    }
  }

  #timerDue(timer: SerfTimer): void {
    const startMs = this.#world.nowMs();
    this.feed({ type: 'timer', timer }, startMs);
    if (timer.type !== 'swim' || timer.timer.type !== 'gossipTick') return;
    this.#metrics.add('memberlist.gossip', this.#world.nowMs() - startMs);
  }

  async #dial(to: Endpoint, timeoutMs: number): Promise<Connection> {
    this.#metrics.add('memberlist.tcp.connect');
    return countedConnection(await this.#world.dial(to, timeoutMs), this.#metrics);
  }

  /** The new keys take effect immediately. The file is written in the background. */
  #changeKeys({ keys, change }: Extract<SerfEffect, { type: 'keyringChanged' }>): void {
    const { keyring } = this.#options.seal;
    if (keyring === undefined) throw new Error('keys changed on a node without a keyring');
    keyring.replace(keys);
    this.#latest = undefined;
    this.#keyringWriter?.save(keys, (error) => this.feed({ type: 'keyringSaved', change, error }));
  }

  #sendPacket({ parts, checksum, to, probe }: Extract<SerfEffect, { type: 'packet' }>): void {
    const packet = this.#sealed(parts, checksum);
    this.#metrics.add('memberlist.udp.sent', packet.length);
    if (probe === undefined) {
      this.#world.send(packet, to);
      return;
    }
    this.#world.send(packet, to, (error) => {
      this.#logFailedPing(to, error);
      this.feed({ type: 'sendFailed', sequence: probe });
    });
  }

  #logFailedPing(to: Endpoint, error: Error): void {
    const text = `memberlist: Failed to send UDP ping to ${joinHostPort(to.host, to.port)}: ${systemErrorText(error)}`;
    const [own, other] = [this.#options.own(), to].map(({ host }) => (host.includes(':') ? 6 : 4));
    if (own === other) this.log.write({ level: 'ERR', text, limit: 'ping' });
    else if (!this.#hasLoggedFamilies) {
      this.#hasLoggedFamilies = true;
      const cause = `This node has an IPv${own} address and that member an IPv${other} one, so they miss each other's queries and gossip. Bind all members to one IP version`;
      this.log.write({ level: 'ERR', text: `${text}. ${cause}` });
    }
  }

  /**
   * Seals a packet, reusing the previous result if possible. The core often sends the same parts to
   * several members.
   */
  #sealed(parts: readonly Uint8Array[], checksum: boolean): Uint8Array {
    if (this.#latest?.parts !== parts || this.#latest.checksum !== checksum) {
      this.#latest = { parts, checksum, packet: sealPacket(parts, checksum, this.#sealFor(parts)) };
    }
    return this.#latest.packet;
  }

  #sealFor(parts: readonly Uint8Array[]): PacketSeal {
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    return bytes < smallPacketBytes ? this.#smallSeal : this.#options.seal;
  }

  /** Runs a push/pull that no request is waiting for. Failures are logged. */
  async #pushPullInBackground(output: Extract<SerfEffect, { type: 'pushPull' }>): Promise<void> {
    const { to, node, join, isSuspect = false } = output;
    const where = joinHostPort(to.host, to.port);
    if (!join) {
      const text = `memberlist: Initiating push/pull sync with: ${node} ${where}`;
      this.log.write({ level: 'DEBUG', text, limit: 'push/pull' });
    }
    try {
      await this.#dialed.pushPull(to, join, false);
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      const text = join
        ? `memberlist: failed to join ${where}: ${error.message}`
        : `memberlist: Push/Pull with ${node} failed: ${error.message}`;
      const level = join || isSuspect ? 'DEBUG' : 'ERR';
      this.log.write({ level, text, limit: 'failed push/pull' });
    }
  }

  async #lookUp(address: string): Promise<void> {
    let endpoints: readonly Endpoint[] | undefined;
    try {
      endpoints = await this.#world.lookUp(address);
    } catch (error) {
      if (!(error instanceof AddressError)) throw error;
      const text = `memberlist: failed to resolve ${address}: ${error.message}`;
      this.log.write({ level: 'DEBUG', text, limit: 'seed' });
    }
    this.feed({ type: 'seedFound', address, endpoints });
  }

  async #contact({ to, replay }: Extract<SerfEffect, { type: 'contact' }>): Promise<void> {
    try {
      await this.join(to, replay);
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      const text = `memberlist: failed to join ${joinHostPort(to.host, to.port)}: ${error.message}`;
      this.log.write({ level: 'DEBUG', text, limit: 'seed' });
      return;
    }
    this.feed({ type: 'seedReached' });
  }

  #isAllowed({ host }: Endpoint): boolean {
    if (this.#options.allowedSources?.includes(host) !== false) return true;
    this.#metrics.add('refused_source');
    return false;
  }

  #readOrRefuse<T>(from: Endpoint, read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#refusePacket(error, from);
      return undefined;
    }
  }

  #refusePacket(error: DecodeError, from: Endpoint): void {
    const { host, port } = from;
    this.#metrics.add('refused_packet', 1, error.code);
    if (error.code === 'WRONG_KEY') this.#keyWatch?.failed(from, this.#world.nowMs());
    const text = `memberlist: packet refused: ${error.message} from=${joinHostPort(host, port)}`;
    this.log.write({ level: 'ERR', text, limit: `packet ${error.code}` });
  }

  #runInBackground(work: Promise<void>): void {
    work.catch(this.#failed);
  }
}

const okay = { type: 'ok' } as const;

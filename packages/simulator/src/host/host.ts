import {
  DecodeError,
  decodeMessage,
  type Endpoint,
  type Keyring,
  type OpenedPacket,
  openPacket,
  type PacketSeal,
  type QueryHandle,
  type RequestId,
  type RestoredState,
  type SerfInput,
  SerfNode,
  type SerfNotice,
  type SerfOptions,
  type SerfOutput,
  type SerfTimer,
  type Tags,
} from '@tserf/core/pure';
import { Conversation } from './conversation.js';
import { contactSeed, join, lookUpSeed, rejoin, soon } from './joining.js';
import { KeptSnapshot } from './kept-snapshot.js';
import { PausedWork } from './paused-work.js';
import type { Address, World } from './world.js';

/** The state of a process. A process that is `up` may be paused. */
export type Fate = 'up' | 'notStarted' | 'crashed' | 'left';

/** Linux charges this much for keeping a datagram, in addition to its bytes. */
const keepingBytes = 768;

/**
 * A machine with one process. It provides clock, timers and sockets to the node, as the shell does in production. It
 * can crash, pause and restart.
 */
export class Host {
  readonly name: string;
  readonly index: number;
  readonly #world: World;
  /** The monotonic clock of each machine starts at another time. */
  readonly #clockOriginMs: number;
  #clockMs = Number.NEGATIVE_INFINITY;
  #node: SerfNode | undefined;
  #options: SerfOptions | undefined;
  #life = 0;
  #fate: Fate = 'notStarted';
  #isSilent = false;
  #address: Address;
  #tags: Tags;
  readonly #work = new PausedWork();
  #packetDelayMs = 0;
  #lastRequest: RequestId = 0;
  #leaveRequest: RequestId | undefined;
  /** What the application of this process sent and received. */
  conversation: Conversation;
  readonly #snapshot: KeptSnapshot | undefined;
  /** The encryption keys of this machine; `undefined` without encryption. */
  keyring: Keyring | undefined;
  /** The number of scheduled timers of each kind. */
  readonly outstandingTimers = new Map<string, number>();

  constructor(
    place: { readonly name: string; readonly index: number; readonly tags: Tags },
    address: Address,
    world: World,
  ) {
    this.name = place.name;
    this.index = place.index;
    this.#tags = place.tags;
    this.#address = address;
    this.#world = world;
    this.#snapshot = world.keepsSnapshots ? new KeptSnapshot(place.name) : undefined;
    this.conversation = this.#converse(new Set());
    this.#clockOriginMs = world.random.fork(place.index).between(0, 1e9);
  }

  get endpoint(): Endpoint {
    return this.#address.endpoint;
  }

  get tags(): Tags {
    return this.#tags;
  }

  get fate(): Fate {
    return this.#fate;
  }

  /** Increases with each start and end, so that actions of an earlier process have no effect. */
  get life(): number {
    return this.#life;
  }

  get isUp(): boolean {
    return this.#fate === 'up';
  }

  /** Whether the whole machine is down: it does not refuse connections. */
  get isSilent(): boolean {
    return this.#isSilent && !this.isUp;
  }

  get isPaused(): boolean {
    return this.#work.isPaused;
  }

  get seal(): PacketSeal {
    return { ...this.#world.seal, keyring: this.keyring };
  }

  /** The running node. Throws if the process is not up. */
  get node(): SerfNode {
    if (this.#node === undefined) throw new Error(`${this.name} is not running`);
    return this.#node;
  }

  get options(): SerfOptions {
    if (this.#options === undefined) throw new Error(`${this.name} was never started`);
    return this.#options;
  }

  /** The monotonic time of this machine. Rounding never makes it go back. */
  nowMs(): number {
    this.#clockMs = Math.max(this.#clockMs, this.#world.time.nowMs + this.#clockOriginMs);
    return this.#clockMs;
  }

  /** Converts a time of this machine to the clock of the simulation. */
  virtualMs(localMs: number): number {
    return localMs - this.#clockOriginMs;
  }

  /** Starts a process, which has no memory except for its snapshot, and lets it join. */
  start(address = this.#address, tags = this.#tags): void {
    if (this.isUp) return;
    const peers = this.startAlone(address, tags)?.peers.map(({ endpoint }) => endpoint) ?? [];
    if (peers.length === 0) join(this, this.#world);
    else rejoin(this, this.#world, peers);
  }

  /** Starts a process that does not join. Returns its snapshot. */
  startAlone(address = this.#address, tags = this.#tags): RestoredState | undefined {
    this.#address = address;
    this.#tags = tags;
    this.#life += 1;
    // A leave removes the clocks from the snapshot, so earlier events may be delivered again.
    const remembers = this.#snapshot !== undefined && this.#fate === 'crashed';
    this.#fate = 'up';
    this.#isSilent = false;
    this.#options = this.#world.optionsFor(this.name, address, tags);
    const random = this.#world.random.fork(1_000_000 + this.index * 1_000 + this.#life);
    this.conversation = this.#converse(remembers ? this.conversation.delivered : new Set());
    // The keyring file is kept when the process ends.
    this.keyring ??= this.#world.keyring();
    const restored = this.#snapshot?.begin();
    this.#node = new SerfNode(this.#options, random.next, restored, this.keyring?.keys);
    this.#world.started(this);
    this.feed({ type: 'start' });
    return restored;
  }

  crash(silent: boolean): void {
    if (!this.isUp) return;
    this.#stop('crashed');
    this.#isSilent = silent;
  }

  /** Makes the node leave. The process ends when the node reports that it is done. */
  leave(): void {
    this.whenRunning(this.#life, () => {
      if (this.#leaveRequest !== undefined) return;
      this.#leaveRequest = this.#nextRequest();
      this.#snapshot?.leave(this.node);
      this.feed({ type: 'leave', request: this.#leaveRequest });
    });
  }

  setTags(tags: Tags): void {
    if (!this.isUp) return;
    const changes = { set: tags, delete: Object.keys(this.#tags) };
    this.#tags = tags;
    this.request((request) => ({ type: 'updateTags', request, changes }));
  }

  /** Feeds a request of the application as soon as the process runs. */
  request(input: (request: RequestId) => SerfInput): void {
    this.whenRunning(this.#life, () => {
      const made = input(this.#nextRequest());
      if (made.type === 'query') this.conversation.asked(made.request, made.query.name);
      this.feed(made);
    });
  }

  /** Pauses the process. Returns a function that resumes it, unless another fault still pauses it. */
  pause(first: 'packets' | 'timers' = 'packets'): () => void {
    const life = this.#life;
    if (!this.isUp) return () => undefined;
    this.#work.pause(first);
    let isOver = false;
    return () => {
      if (isOver || life !== this.#life) return;
      isOver = true;
      this.#work.resume();
    };
  }

  /** Delays packets to the process, but not its timers. */
  delayPackets(byMs: number): () => void {
    this.#packetDelayMs += byMs;
    return () => {
      this.#packetDelayMs -= byMs;
    };
  }

  /**
   * Runs `action` now, or when a paused process is resumed. It is dropped when the process of this `life` has ended.
   */
  whenRunning(life: number, action: () => void, bytes = 0): void {
    if (!this.isUp || life !== this.#life) return;
    if (!this.isPaused) {
      action();
      return;
    }
    const isKept = this.#work.add(() => this.whenRunning(life, action), bytes);
    if (!isKept) this.#world.network.counters.overflowed += 1;
  }

  receive(packet: Uint8Array, from: Endpoint): void {
    const life = this.#life;
    const bytes = packet.length + keepingBytes;
    const take = (): void => this.whenRunning(life, () => this.#read(packet, from), bytes);
    if (this.#packetDelayMs === 0) take();
    else this.#world.time.at(this.#world.time.nowMs + this.#packetDelayMs, take);
  }

  /** Feeds an input to the node and carries out its outputs. */
  feed(input: SerfInput): void {
    const nowMs = this.nowMs();
    this.#world.hash.word(this.index);
    this.#world.hash.float(this.#world.time.nowMs);
    this.#world.hash.text(input.type);
    const outputs = this.#world.checks.guard(this, input, () => this.node.handle(input, nowMs));
    if (outputs === undefined) return;
    this.#snapshot?.record(outputs, this.node);
    for (const output of outputs) this.#perform(output);
    this.#world.checks.afterStep(this, input, outputs);
  }

  /** Adds bytes of this node to the hash of the run. */
  trace(bytes: Uint8Array): void {
    this.#world.hash.bytes(bytes);
  }

  #perform(output: SerfOutput): void {
    const { streams } = this.#world;
    switch (output.type) {
      case 'packet':
        this.#world.send(this, output);
        break;
      case 'schedule':
        this.#schedule(output.timer, output.atMs);
        break;
      case 'streamProbe':
        streams.probe(this, output.to, output.ping, this.virtualMs(output.deadlineMs));
        break;
      case 'pushPull':
        streams.pushPull(this, output.to, output.join);
        break;
      case 'lookUp':
        lookUpSeed(this, this.#world, output.address);
        break;
      case 'contact':
        contactSeed(this, this.#world, output.to);
        break;
      case 'pushPullSend':
        streams.sendState(output.exchange, output.state);
        break;
      case 'pushPullMerged':
        streams.merged(output.exchange, output.refusal);
        break;
      case 'done':
        if (output.request === this.#leaveRequest) this.#leaveDone();
        break;
      case 'streamUser':
        streams.sendUser(this, output.to, output.message);
        break;
      case 'keyringChanged':
        this.keyring?.replace(output.keys);
        break;
      case 'report':
        this.#world.observe(this, output);
        break;
      default:
        this.#handleNotice(output);
    }
  }

  #handleNotice(notice: SerfNotice): void {
    this.#world.observe(this, notice);
    this.conversation.handleNotice(notice);
  }

  #converse(deliveredBefore: ReadonlySet<string>): Conversation {
    const { time, checks } = this.#world;
    return new Conversation({
      node: this.name,
      deliveredBefore,
      nowMs: () => time.nowMs,
      virtualMs: (ms) => this.virtualMs(ms),
      answer: (query) => this.#respond(query),
      broken: (rule, detail) => checks.report(rule, this, detail),
    });
  }

  /** Answers a query with this node's name. */
  #respond(query: QueryHandle): void {
    soon(this, this.#world, () => {
      const request = this.#nextRequest();
      const payload = new TextEncoder().encode(this.name);
      this.feed({ type: 'respond', request, query, payload });
    });
  }

  #schedule(timer: SerfTimer, atMs: number): void {
    const life = this.#life;
    const kind = timerKind(timer);
    this.#count(kind, 1);
    this.#world.time.at(this.virtualMs(atMs), () => {
      if (life !== this.#life || !this.isUp) return;
      this.#count(kind, -1);
      if (this.isPaused) this.#work.addTimer(() => this.#fire(timer, atMs));
      else this.#fire(timer, atMs);
    });
  }

  #fire(timer: SerfTimer, atMs: number): void {
    // Converting between the clocks may round. A timer must never run too early.
    this.#clockMs = Math.max(this.#clockMs, atMs);
    this.feed({ type: 'timer', timer });
  }

  #read(packet: Uint8Array, from: Endpoint): void {
    const life = this.#life;
    const opened = this.#open(packet);
    if (opened === undefined) return;
    for (const error of opened.rejected) this.#world.checks.unreadable(this, error);
    for (const part of opened.parts) {
      if (life !== this.#life) return;
      try {
        this.feed({ type: 'message', message: decodeMessage(part), from, via: 'packet' });
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        this.#world.checks.unreadable(this, error);
      }
    }
  }

  /** `undefined` for a packet that is encrypted with an unknown key. Any other packet must be readable. */
  #open(packet: Uint8Array): OpenedPacket | undefined {
    try {
      return openPacket(packet, this.seal);
    } catch (error) {
      if (!(error instanceof DecodeError) || this.keyring === undefined) throw error;
      this.#world.network.counters.unopened += 1;
      return undefined;
    }
  }

  #leaveDone(): void {
    const life = this.#life;
    const { time } = this.#world;
    time.at(time.nowMs, () => {
      if (life === this.#life) this.#stop('left');
    });
  }

  #stop(fate: Fate): void {
    this.#life += 1;
    this.#fate = fate;
    this.#node = undefined;
    this.#work.clear();
    this.#leaveRequest = undefined;
    this.outstandingTimers.clear();
    this.#world.stopped(this);
  }

  #nextRequest(): RequestId {
    this.#lastRequest += 1;
    return this.#lastRequest;
  }

  #count(kind: string, change: 1 | -1): void {
    this.outstandingTimers.set(kind, (this.outstandingTimers.get(kind) ?? 0) + change);
  }
}

function timerKind(timer: SerfTimer): string {
  return timer.type === 'swim' ? `swim.${timer.timer.type}` : timer.type;
}

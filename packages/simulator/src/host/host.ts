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
import { Application } from './application.js';
import { contactSeed, join, lookUpSeed, rejoin, soon } from './joining.js';
import { MemorySnapshot } from './memory-snapshot.js';
import { PausedWork } from './paused-work.js';
import type { Address, World } from './world.js';

/** The state of a process. A process that is `up` may be paused. */
export type ProcessState = 'up' | 'notStarted' | 'crashed' | 'left';

/** The per-datagram overhead that Linux charges against a socket's receive buffer. */
const datagramOverheadBytes = 768;

/**
 * A simulated machine that runs one process. Like the production shell, it provides the node with a
 * clock, timers and sockets. It can crash, pause and restart.
 */
export class Host {
  readonly name: string;
  readonly index: number;
  readonly #world: World;
  /** Each machine's monotonic clock has a different origin. */
  readonly #clockOriginMs: number;
  #clockMs = Number.NEGATIVE_INFINITY;
  #node: SerfNode | undefined;
  #options: SerfOptions | undefined;
  #generation = 0;
  #processState: ProcessState = 'notStarted';
  #isSilent = false;
  #address: Address;
  #tags: Tags;
  readonly #work = new PausedWork();
  #packetDelayMs = 0;
  #proxies = 0;
  #lastRequest: RequestId = 0;
  #leaveRequest: RequestId | undefined;
  /** What the application of this process sent and received. */
  application: Application;
  readonly #snapshot: MemorySnapshot | undefined;
  /** The encryption keys of this machine; `undefined` without encryption. */
  keyring: Keyring | undefined;
  /** The number of scheduled timers of each kind. */
  readonly outstandingTimers = new Map<string, number>();

  constructor(
    identity: { readonly name: string; readonly index: number; readonly tags: Tags },
    address: Address,
    world: World,
  ) {
    this.name = identity.name;
    this.index = identity.index;
    this.#tags = identity.tags;
    this.#address = address;
    this.#world = world;
    this.#snapshot = world.keepsSnapshots ? new MemorySnapshot(identity.name) : undefined;
    this.application = this.#createApplication(new Set());
    this.#clockOriginMs = world.random.fork(identity.index).between(0, 1e9);
  }

  get endpoint(): Endpoint {
    return this.#address.endpoint;
  }

  get tags(): Tags {
    return this.#tags;
  }

  get processState(): ProcessState {
    return this.#processState;
  }

  /**
   * Incremented on every start and stop, so that actions scheduled by an earlier process have no
   * effect.
   */
  get generation(): number {
    return this.#generation;
  }

  get isUp(): boolean {
    return this.#processState === 'up';
  }

  /** Whether the whole machine is down, so that connections time out instead of being refused. */
  get isSilent(): boolean {
    return this.#isSilent && !this.isUp;
  }

  get hasProxy(): boolean {
    return this.#proxies > 0;
  }

  get isPaused(): boolean {
    return this.#work.isPaused;
  }

  /** Whether the process handles a packet as soon as it arrives. */
  get isResponsive(): boolean {
    return this.isUp && !this.isPaused && this.#packetDelayMs === 0;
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

  /** This machine's monotonic time. It never goes backward, even with rounding errors. */
  nowMs(): number {
    this.#clockMs = Math.max(this.#clockMs, this.#world.time.nowMs + this.#clockOriginMs);
    return this.#clockMs;
  }

  /** Converts this machine's local time to simulation time. */
  virtualMs(localMs: number): number {
    return localMs - this.#clockOriginMs;
  }

  /** Starts a process and joins the cluster. The process has no state other than its snapshot. */
  start(address = this.#address, tags = this.#tags): void {
    if (this.isUp) return;
    const peers = this.startAlone(address, tags)?.peers.map(({ endpoint }) => endpoint) ?? [];
    if (peers.length === 0) join(this, this.#world);
    else rejoin(this, this.#world, peers);
  }

  /** Starts a process without joining. Returns the state restored from its snapshot. */
  startAlone(address = this.#address, tags = this.#tags): RestoredState | undefined {
    this.#address = address;
    this.#tags = tags;
    this.#generation += 1;
    // A leave removes the clocks from the snapshot, so earlier events may be delivered again.
    const remembers = this.#snapshot !== undefined && this.#processState === 'crashed';
    this.#processState = 'up';
    this.#isSilent = false;
    this.#options = this.#world.optionsFor(this.name, address, tags);
    const random = this.#world.random.fork(1_000_000 + this.index * 1_000 + this.#generation);
    this.application = this.#createApplication(remembers ? this.application.delivered : new Set());
    // The keyring file survives a restart.
    this.keyring ??= this.#world.keyring();
    const restored = this.#snapshot?.begin();
    this.#node = new SerfNode(this.#options, random.next, restored, this.keyring?.keys);
    this.#world.started(this);
    this.feed({ type: 'start' });
    return restored;
  }

  crash(silent: boolean): void {
    if (!this.isUp) return;
    this.#isSilent = silent;
    this.#stop('crashed');
  }

  /** Starts a graceful leave. The process exits when the node reports that it is done. */
  leave(): void {
    this.whenRunning(this.#generation, () => {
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

  /** Feeds a request from the application, as soon as the process isn't paused. */
  request(input: (request: RequestId) => SerfInput): void {
    this.whenRunning(this.#generation, () => {
      const next = input(this.#nextRequest());
      if (next.type === 'query') this.application.asked(next.request, next.query.name);
      this.feed(next);
    });
  }

  /**
   * Pauses the process and returns a function that lifts this pause. The process resumes once no
   * other fault is pausing it.
   */
  pause(first: 'packets' | 'timers' = 'packets'): () => void {
    const generation = this.#generation;
    if (!this.isUp) return () => undefined;
    this.#work.pause(first);
    let isResumed = false;
    return () => {
      if (isResumed || generation !== this.#generation) return;
      isResumed = true;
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

  /** Puts a proxy in front of the port, and returns a function that removes it. */
  addProxy(): () => void {
    this.#proxies += 1;
    return () => {
      this.#proxies -= 1;
    };
  }

  /**
   * Runs `action` now, or when the process resumes if it is paused. The action is dropped if the
   * process of this `generation` has stopped.
   */
  whenRunning(generation: number, action: () => void, bytes = 0): void {
    if (!this.isUp || generation !== this.#generation) return;
    if (!this.isPaused) {
      action();
      return;
    }
    const isKept = this.#work.add(() => this.whenRunning(generation, action), bytes);
    if (!isKept) this.#world.network.counters.overflowed += 1;
  }

  receive(packet: Uint8Array, from: Endpoint): void {
    const generation = this.#generation;
    const bytes = packet.length + datagramOverheadBytes;
    const take = (): void => this.whenRunning(generation, () => this.#read(packet, from), bytes);
    if (this.#packetDelayMs === 0) take();
    else this.#world.time.at(this.#world.time.nowMs + this.#packetDelayMs, take);
  }

  /** Feeds an input to the node and executes its outputs. */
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
    this.#world.verdicts.afterStep(this, input, outputs);
  }

  /** Adds bytes sent by this node to the run's hash. */
  trace(bytes: Uint8Array): void {
    this.#world.hash.bytes(bytes);
  }

  #perform(output: SerfOutput): void {
    const { streams, watches } = this.#world;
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
      case 'watch':
        watches.watch(this, output);
        break;
      case 'unwatch':
        watches.unwatch(this, output.watch);
        break;
      case 'checkPort':
        watches.checkPort(this, output);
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
    this.application.handleNotice(notice);
  }

  #createApplication(deliveredBefore: ReadonlySet<string>): Application {
    const { time, checks } = this.#world;
    return new Application({
      node: this.name,
      deliveredBefore,
      nowMs: () => time.nowMs,
      virtualMs: (ms) => this.virtualMs(ms),
      answer: (query) => this.#respond(query),
      onViolation: (rule, detail) => checks.report(rule, this, detail),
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
    const generation = this.#generation;
    const kind = timerKind(timer);
    this.#count(kind, 1);
    this.#world.time.at(this.virtualMs(atMs), () => {
      if (generation !== this.#generation || !this.isUp) return;
      this.#count(kind, -1);
      if (this.isPaused) this.#work.addTimer(() => this.#fire(timer, atMs));
      else this.#fire(timer, atMs);
    });
  }

  #fire(timer: SerfTimer, atMs: number): void {
    // Converting between clocks can introduce rounding errors, and a timer must never fire early.
    this.#clockMs = Math.max(this.#clockMs, atMs);
    this.feed({ type: 'timer', timer });
  }

  #read(packet: Uint8Array, from: Endpoint): void {
    const generation = this.#generation;
    const opened = this.#open(packet);
    if (opened === undefined) return;
    for (const error of opened.rejected) this.#world.checks.unreadable(this, error);
    for (const part of opened.parts) {
      if (generation !== this.#generation) return;
      try {
        this.feed({ type: 'message', message: decodeMessage(part), from, via: 'packet' });
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        this.#world.checks.unreadable(this, error);
      }
    }
  }

  /**
   * Returns `undefined` for a packet encrypted with an unknown key. Any other packet must be
   * decodable.
   */
  #open(packet: Uint8Array): OpenedPacket | undefined {
    try {
      return openPacket(packet, this.seal);
    } catch (error) {
      if (!(error instanceof DecodeError) || this.keyring === undefined) throw error;
      this.#world.network.counters.undecryptable += 1;
      return undefined;
    }
  }

  #leaveDone(): void {
    const generation = this.#generation;
    const { time } = this.#world;
    time.at(time.nowMs, () => {
      if (generation === this.#generation) this.#stop('left');
    });
  }

  #stop(processState: ProcessState): void {
    this.#generation += 1;
    this.#processState = processState;
    this.#node = undefined;
    this.#work.clear();
    this.#leaveRequest = undefined;
    this.outstandingTimers.clear();
    this.#world.watches.stopped(this, processState === 'left');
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

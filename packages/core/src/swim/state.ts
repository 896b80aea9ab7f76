import type { Endpoint } from '../wire/endpoint.js';
import { encodeMessage } from '../wire/message-codec.js';
import type { Alive, GossipMessage } from '../wire/messages.js';
import { Networks } from '../wire/networks.js';
import { Awareness } from './awareness.js';
import { BroadcastQueue } from './broadcast-queue.js';
import type { SwimHooks } from './hooks.js';
import { IncarnationCounter } from './incarnation.js';
import type { Token } from './input.js';
import type { Member } from './member.js';
import { isPresent, MemberList } from './member-list.js';
import type { RefusalReason } from './message-checks.js';
import { Metrics } from './metrics.js';
import { nodeMetrics } from './node-metrics.js';
import { OpenPings } from './open-pings.js';
import type { SwimOptions } from './options.js';
import { Outages } from './outages.js';
import type { SwimNotice, SwimOutput } from './output.js';
import type { Random } from './random.js';
import { RateTable } from './rate-table.js';
import { Stalls } from './stalls.js';
import type { Suspicion } from './suspicion.js';
import type { SwimTimer } from './timer.js';

const nothing: SwimOutput[] = Object.freeze([] as SwimOutput[]) as SwimOutput[];

/**
 * Minimum interval between reports of the same kind. The counters still record every occurrence.
 */
const reportIntervalMs = 1_000;
const staleAnswerIntervalMs = 1_000;
const rateTableLimit = 1_024;

/** The size of a compound header plus the length field of a single part (protocol/wire §4.3). */
const singlePartBytes = 4;

/**
 * State shared by the components of the membership layer: the member list, the broadcast queue,
 * this node's own state, and the outputs of the current input. It contains no protocol logic.
 */
export class SwimState {
  readonly options: SwimOptions;
  readonly hooks: SwimHooks;
  readonly random: Random;
  readonly members: MemberList;
  readonly queue: BroadcastQueue;
  readonly awareness: Awareness;
  readonly outages: Outages;
  /** The networks allowed for member addresses (protocol/membership §20). Undefined allows all. */
  readonly #networks: Networks | undefined;
  readonly incarnations = new IncarnationCounter();
  readonly openPings: OpenPings;
  readonly stalls: Stalls;
  /** Running suspicions, by the suspect's name. */
  readonly suspicions = new Map<string, Suspicion>();
  /** For each present member, the latest claim to its name from a different address. */
  readonly claims = new Map<string, { readonly alive: Alive; readonly atMs: number }>();
  readonly metrics = new Metrics(nodeMetrics);
  readonly reportRates = new RateTable({ intervalMs: reportIntervalMs, limit: rateTableLimit });
  readonly staleAnswerRates = new RateTable({
    intervalMs: staleAnswerIntervalMs,
    limit: rateTableLimit,
  });
  /** The time of the current input. */
  nowMs = 0;
  /** The sender of the current message. */
  origin: Endpoint | undefined;
  /** Whether this node has left. It keeps running to gossip its departure. */
  hasLeft = false;
  /** The latest of this node's incarnations that another member has declared dead, or 0. */
  declaredDeadIncarnation = 0;
  /** The addresses that this node has moved away from, oldest first. */
  formerAddresses: readonly Uint8Array[] = [];
  packetOverheadBytes: number;
  #outputs: SwimOutput[] = [];
  readonly #waits = new Set<Token>();

  constructor(options: SwimOptions, hooks: SwimHooks, random: Random) {
    this.options = options;
    this.hooks = hooks;
    this.random = random;
    this.packetOverheadBytes = options.packetOverheadBytes;
    this.members = new MemberList(random);
    this.awareness = new Awareness(options.awarenessMaxMultiplier);
    this.outages = new Outages(options, this.awareness, () =>
      this.emit({ type: 'outageReported' }),
    );
    const { allowedNetworks } = options;
    this.#networks = allowedNetworks.length === 0 ? undefined : new Networks(allowedNetworks);
    this.openPings = new OpenPings(random);
    this.stalls = new Stalls(options.probeTimeoutMs);
    this.queue = new BroadcastQueue({
      retransmitMult: options.retransmitMult,
      limit: options.broadcastQueueLimit,
      maxMessageBytes: this.#maxBroadcastBytes(),
    });
  }

  /** This node's own entry. Throws before the `start` input. */
  get self(): Member {
    const self = this.members.get(this.options.name);
    if (self === undefined) throw new Error('the membership layer has not been started');
    return self;
  }

  get isStarted(): boolean {
    return this.members.length > 0;
  }

  /** Whether there is another present member. */
  get hasOthers(): boolean {
    return this.members.presentCount > Number(isPresent(this.self));
  }

  /** Whether a member may have this address. */
  allows(address: Uint8Array): boolean {
    return this.#networks === undefined || this.#networks.contains(address);
  }

  /** Whether the current message came from an allowed network. */
  allowsSource(): boolean {
    return this.#networks === undefined || this.#networks.includes(this.origin?.host ?? '');
  }

  emit(output: SwimOutput): void {
    this.#outputs.push(output);
  }

  /**
   * Returns and clears the outputs of the current input. If there are none, the list is shared and
   * frozen.
   */
  takeOutputs(): SwimOutput[] {
    if (this.#outputs.length === 0) return nothing;
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  schedule(timer: SwimTimer, atMs: number): void {
    this.emit({ type: 'schedule', timer, atMs });
  }

  /** Counts a refused message and reports it, unless the same reason was reported recently. */
  refuse(reason: RefusalReason, detail: string): void {
    this.metrics.add('refused_message', 1, reason);
    if (!this.mayReport(reason)) return;
    this.emit({ type: 'report', code: 'refused', reason, detail });
  }

  mayReport(subject: string): boolean {
    return this.reportRates.allows(subject, this.nowMs);
  }

  /**
   * Queues a message about a member. It replaces an earlier message about the same member
   * (protocol/membership §15).
   */
  broadcast(message: GossipMessage & { readonly node: string }, token?: Token): void {
    const isQueued = this.queue.add(encodeMessage(message), { name: message.node, token });
    if (isQueued) return;
    this.refuse('tooLong', message.node);
    if (token !== undefined) this.finishWait(token, 'pruned');
  }

  setPacketOverhead(bytes: number): void {
    this.packetOverheadBytes = bytes;
    this.queue.setMaxMessageBytes(this.#maxBroadcastBytes());
  }

  /**
   * Starts tracking a broadcast. The Serf layer is notified when it has been sent or the timeout
   * expires.
   */
  startWait(token: Token, timeoutMs: number): void {
    this.#waits.add(token);
    if (timeoutMs > 0) {
      this.schedule({ type: 'broadcastWait', token }, this.nowMs + timeoutMs);
    }
  }

  /** Reports the outcome of a tracked broadcast. Later calls with the same token have no effect. */
  finishWait(
    token: Token,
    outcome: Extract<SwimNotice, { type: 'broadcastFinished' }>['outcome'],
  ): void {
    if (this.#waits.delete(token)) this.emit({ type: 'broadcastFinished', token, outcome });
  }

  #maxBroadcastBytes(): number {
    return this.options.packetBudgetBytes - this.packetOverheadBytes - singlePartBytes;
  }
}

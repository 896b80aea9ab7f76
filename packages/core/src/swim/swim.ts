import type { Endpoint } from '../wire/endpoint.js';
import { type Alive, messageType } from '../wire/messages.js';
import { isPublicAddress } from '../wire/networks.js';
import { announceSelf, applyAlive } from './alive-rule.js';
import type { Broadcast } from './broadcast-queue.js';
import { applyDead, declareCrashed, tellDead } from './dead-rule.js';
import { Gossip } from './gossip.js';
import type { SwimHooks } from './hooks.js';
import type { SwimInput, Token } from './input.js';
import type { Member } from './member.js';
import { isPresent, type MemberList } from './member-list.js';
import { move } from './move.js';
import type { NodeMetrics } from './node-metrics.js';
import {
  isOwnEcho,
  onDemandAcked,
  onDemandStreamResult,
  onDemandTimedOut,
  pingOnDemand,
  pingWithHelpers,
} from './on-demand-ping.js';
import type { SwimOptions } from './options.js';
import type { SwimOutput } from './output.js';
import { Prober } from './probe.js';
import { PushPull } from './push-pull.js';
import type { Random } from './random.js';
import {
  answerPing,
  relayAcked,
  relayNackDue,
  relayPing,
  relayTimedOut,
} from './received-pings.js';
import { SwimState } from './state.js';
import { applySuspect, suspicionDue } from './suspect-rule.js';
import type { SwimTimer } from './timer.js';
import { sendUser, spread } from './transmit.js';

/**
 * The minimum overhead of encryption (protocol/wire §4.3). A smaller overhead means that packets
 * aren't encrypted.
 */
const encryptionBytes = 29;

/**
 * If more messages than this are unsent, none of them is spread immediately. Such a backlog
 * indicates a push/pull merge, whose contents most members already know.
 */
const freshLimit = 64;

const nothingFresh: readonly Broadcast[] = Object.freeze([]);

type MessageInput = Extract<SwimInput, { type: 'message' }>;

/**
 * The membership layer: SWIM with the refinements of Lifeguard, compatible with Serf's memberlist
 * (protocol/membership). It takes inputs and returns outputs; it has no sockets, timers or clocks.
 */
export class Swim {
  readonly #state: SwimState;
  readonly #prober: Prober;
  readonly #gossip: Gossip;
  readonly #pushPull: PushPull;

  /** Throws a RangeError if one of the allowed networks is invalid. */
  constructor(options: SwimOptions, hooks: SwimHooks, random: Random) {
    this.#state = new SwimState(options, hooks, random);
    this.#prober = new Prober(this.#state);
    this.#gossip = new Gossip(this.#state);
    this.#pushPull = new PushPull(this.#state);
  }

  /**
   * Handles one input at `nowMs` and returns what the shell must do. The first input is `start`.
   * The caller owns the returned list, except for the empty one, which is shared and frozen.
   */
  handle(input: SwimInput, nowMs: number): SwimOutput[] {
    const state = this.#state;
    if (state.isStarted === (input.type === 'start')) throw wrongOrder(input);
    state.nowMs = nowMs;
    state.origin = undefined;
    this.#handle(input);
    for (const { token, outcome } of state.queue.takeFinished()) state.finishWait(token, outcome);
    return state.takeOutputs();
  }

  /** Live and suspect members, including this node. */
  members(): Member[] {
    return this.allMembers().filter(isPresent);
  }

  /** All members, including dead ones and those that left. */
  allMembers(): readonly Member[] {
    return this.#state.members.all;
  }

  /** A member in any state. */
  member(name: string): Member | undefined {
    return this.#state.members.get(name);
  }

  /** This node's own entry. Throws before the `start` input. */
  get local(): Member {
    return this.#state.self;
  }

  /** The member list, to pass to another node's `adoptMembers` input. */
  get memberList(): MemberList {
    return this.#state.members;
  }

  /**
   * The total number of members, including those that died or left. This is the `n` in the formulas
   * of protocol/membership §24.
   */
  get memberCount(): number {
    return this.#state.members.length;
  }

  /** The number of live and suspect members, including this node. */
  get aliveCount(): number {
    return this.#state.members.presentCount;
  }

  /** Whether any present member has this endpoint. */
  hasPresentAt(endpoint: Endpoint): boolean {
    return this.#state.members.at(endpoint).some(isPresent);
  }

  /** This node's Lifeguard health score, where 0 is healthy. */
  get healthScore(): number {
    return this.#state.awareness.score;
  }

  get queuedBroadcasts(): number {
    return this.#state.queue.length;
  }

  /** Number of broadcasts dropped from a full queue before reaching their retransmit limit. */
  get droppedBroadcasts(): number {
    return this.#state.queue.dropped;
  }

  /**
   * Returns the unsent alive messages, oldest first. These can be spread immediately. Suspicions
   * must not be, because live members need time to refute them.
   */
  freshAlive(): readonly Broadcast[] {
    const { queue } = this.#state;
    if (queue.unsentCount === 0 || queue.unsentCount > freshLimit) return nothingFresh;
    return queue.unsent().filter(({ message }) => message[0] === messageType.alive);
  }

  /** The metrics registry for the whole node, shared with the layers above. */
  get metrics(): NodeMetrics {
    return this.#state.metrics;
  }

  #handle(input: SwimInput) {
    const state = this.#state;
    switch (input.type) {
      case 'message':
        return this.#message(input);
      case 'timer':
        return this.#timer(input.timer);
      case 'start':
        return this.#start();
      case 'sendFailed':
        return this.#prober.sendFailed(input.sequence);
      case 'streamProbeResult':
        onDemandStreamResult(state, input.sequence, input.contact);
        return this.#prober.streamResult(input.sequence, input.contact);
      case 'pushPullReady':
        return this.#pushPull.send(input.exchange, input.join);
      case 'pushPullAnswer':
        return this.#pushPull.merge(input);
      case 'pushPullRequest':
        state.origin = input.from;
        // Respond with the state from before the merge, so that the response doesn't echo the
        // request.
        this.#pushPull.send(input.exchange, input.state.join);
        return this.#pushPull.merge(input);
      case 'updateMeta':
        return updateMeta(state, input.token, input.timeoutMs);
      case 'move':
        return move(state, input);
      case 'leave':
        return leave(state, input.token, input.timeoutMs);
      case 'ping':
        return pingOnDemand(state, input);
      case 'pingWithHelpers':
        return pingWithHelpers(state, input);
      case 'declareCrashed':
        return declareCrashed(state, input);
      case 'tellDead':
        return tellDead(state, input);
      case 'sendUser':
        return sendUser(state, input.to, input.node, input.body);
      case 'spread':
        return spread(state, input);
      case 'packetOverhead':
        return state.setPacketOverhead(input.bytes);
      case 'adoptMembers':
        state.members.adopt(input.list);
        state.queue.prune(0);
        return this.#pushPull.start();
      default:
        return input satisfies never;
    }
  }

  #start() {
    const state = this.#state;
    // Announce this node before any message can arrive, so that its own entry is never created by
    // another member's message (protocol/membership §2, M14).
    announceSelf(state);
    const isEncrypted = state.packetOverheadBytes >= encryptionBytes;
    if (!isEncrypted && isPublicAddress(state.options.address)) {
      state.emit({ type: 'report', code: 'publicWithoutEncryption' });
    }
    this.#prober.start();
    this.#pushPull.start();
    this.#gossip.start();
  }

  #message({ message, from, via }: MessageInput) {
    const state = this.#state;
    state.origin = from;
    if (via === 'stream') return state.refuse('streamMessage', message.type);
    switch (message.type) {
      case 'ping':
        return isOwnEcho(state, message) ? undefined : answerPing(state, message);
      case 'ack':
        return this.#ack(message.sequence, message.payload);
      case 'nack':
        return this.#prober.nacked(message.sequence);
      case 'indirectPing':
        return relayPing(state, message);
      case 'alive':
        return this.#alive(message);
      case 'suspect':
        return applySuspect(state, message);
      case 'dead':
        return applyDead(state, message);
      default:
        return message satisfies never;
    }
  }

  /**
   * Both the sender of the packet and the address in the message must be in the allowed networks
   * (protocol/membership §20).
   */
  #alive(alive: Alive) {
    const state = this.#state;
    if (state.allows(alive.address) && state.allowsSource()) applyAlive(state, alive);
    else state.refuse('network', alive.node);
  }

  #ack(sequence: number, payload: Uint8Array | undefined) {
    const ping = this.#state.openPings.get(sequence);
    switch (ping?.type) {
      case undefined:
        return;
      case 'probe':
        return this.#prober.acked(sequence, payload);
      case 'relay':
        return relayAcked(this.#state, sequence, ping);
      case 'onDemand':
        return onDemandAcked(this.#state, sequence, ping);
    }
  }

  #timer(timer: SwimTimer) {
    const state = this.#state;
    switch (timer.type) {
      case 'probeTick':
        return this.#prober.tick();
      case 'gossipTick':
        return this.#gossip.tick();
      case 'pushPullTick':
        return this.#pushPull.tick(timer.dueMs);
      case 'merge':
        return this.#pushPull.continueMerge();
      case 'probeTimeout':
        return this.#prober.timeout(timer.sequence);
      case 'probeDeadline':
        return this.#prober.deadline(timer.sequence);
      case 'relayNack':
        return relayNackDue(state, timer.sequence);
      case 'relayDeadline':
        return relayTimedOut(state, timer.sequence);
      case 'pingTimeout':
        return onDemandTimedOut(state, timer.sequence);
      case 'suspicion':
        return suspicionDue(state, timer);
      case 'broadcastWait':
        return state.finishWait(timer.token, 'timeout');
      default:
        return timer satisfies never;
    }
  }
}

function wrongOrder(input: SwimInput): Error {
  return new Error(
    input.type === 'start'
      ? 'the membership layer has already been started'
      : `the membership layer got "${input.type}" before "start"`,
  );
}

/**
 * Broadcasts that this node is leaving. It keeps running to spread the message (protocol/membership
 * §19). A second call has no effect.
 */
function leave(state: SwimState, token: Token, timeoutMs: number): void {
  if (state.hasLeft) {
    state.emit({ type: 'broadcastFinished', token, outcome: 'sent' });
    return;
  }
  state.hasLeft = true;
  const { name: node, incarnation } = state.self;
  waitForOthers(state, token, timeoutMs, (waiting) =>
    applyDead(state, { type: 'dead', incarnation, node, from: node }, waiting),
  );
}

/**
 * Announces this node's changed metadata. Does nothing after a leave, because the other members
 * would ignore the announcement.
 */
function updateMeta(state: SwimState, token: Token, timeoutMs: number): void {
  if (state.hasLeft) {
    state.emit({ type: 'broadcastFinished', token, outcome: 'pruned' });
    return;
  }
  waitForOthers(state, token, timeoutMs, (waiting) => announceSelf(state, waiting));
}

/** Waits for the broadcast only if another member can receive it. */
function waitForOthers(
  state: SwimState,
  token: Token,
  timeoutMs: number,
  announce: (waiting: Token | undefined) => void,
) {
  if (state.hasOthers) {
    state.startWait(token, timeoutMs);
    return announce(token);
  }
  announce(undefined);
  state.emit({ type: 'broadcastFinished', token, outcome: 'alone' });
}

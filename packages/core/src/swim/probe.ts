import { encodeMessage } from '../wire/message-codec.js';
import type { Ping } from '../wire/messages.js';
import { askHelpers } from './indirect-pings.js';
import { LoopClock } from './loop-clock.js';
import type { Member } from './member.js';
import { isPresent } from './member-list.js';
import type { SwimState } from './state.js';
import { applySuspect, checkForStall } from './suspect-rule.js';
import { sendParts, sendWithGossip, speaksChecksum } from './transmit.js';

/** The first protocol version in which members answer pings over TCP (protocol/wire §11). */
const streamPingVersion = 3;

/** One round of failure detection. */
interface Round {
  readonly sequence: number;
  /** The member at the start of the round. An accusation refers to that incarnation. */
  readonly target: Member;
  readonly ping: Ping;
  readonly sentMs: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  /** Whether indirect pings were requested. An ack then no longer measures the round-trip time. */
  isIndirect: boolean;
  sendFailed: boolean;
  nacksExpected: number;
  nacks: number;
  streamContact: boolean;
}

/**
 * The failure detector (SWIM §3.1, protocol/membership §11). It pings one member per interval.
 * Without an ack, it tries indirect pings and TCP. If those also fail, the member is suspected.
 * Only one round runs at a time.
 */
export class Prober {
  readonly #state: SwimState;
  readonly #clock: LoopClock;
  /** The index at which the search for the next target starts. */
  #index = 0;
  #round: Round | undefined;
  /** Whether a tick fired during the current round. Additional ticks are dropped. */
  #isTickPending = false;

  constructor(state: SwimState) {
    this.#state = state;
    this.#clock = new LoopClock(state, 'probeTick', state.options.probeIntervalMs);
  }

  start(): void {
    this.#clock.start();
  }

  tick(): void {
    checkForStall(this.#state, this.#clock.dueMs);
    this.#clock.advance();
    if (this.#round === undefined) this.#startRound();
    else this.#isTickPending = true;
  }

  /** Called when the target hasn't answered the direct ping in time. */
  timeout(sequence: number) {
    const round = this.#current(sequence);
    if (round === undefined || round.isIndirect) return;
    if (checkForStall(this.#state, round.timeoutMs)) return this.#endWithoutVerdict(round);
    this.#probeIndirectly(round);
  }

  /** The ping could not be sent, so start the indirect pings immediately. */
  sendFailed(sequence: number): void {
    const round = this.#current(sequence);
    if (round === undefined || round.isIndirect) return;
    round.sendFailed = true;
    this.#probeIndirectly(round);
  }

  acked(sequence: number, payload: Uint8Array | undefined): void {
    const round = this.#current(sequence);
    if (round === undefined) return;
    const { nowMs, options, members } = this.#state;
    const rttMs = nowMs - round.sentMs;
    if (!round.isIndirect && rttMs <= options.probeTimeoutMs) {
      const member = members.get(round.target.name) ?? round.target;
      this.#state.metrics.add('tserf.rtt', rttMs);
      this.#state.emit({ type: 'pingComplete', member, rttMs, payload });
    }
    this.#succeed(round);
  }

  nacked(sequence: number): void {
    const round = this.#current(sequence);
    if (!round?.isIndirect) return;
    round.nacks += 1;
    this.#state.outages.probeAnswered(this.#state.nowMs);
  }

  /**
   * Records the result of the TCP ping. A success only counts at the deadline, because a UDP ack
   * may still arrive.
   */
  streamResult(sequence: number, contact: boolean) {
    const round = this.#current(sequence);
    if (round?.isIndirect) round.streamContact = contact;
  }

  deadline(sequence: number) {
    const round = this.#current(sequence);
    if (round === undefined) return;
    if (checkForStall(this.#state, round.deadlineMs)) return this.#endWithoutVerdict(round);
    if (round.streamContact) {
      this.#state.emit({ type: 'report', code: 'streamProbeOnly', node: round.target.name });
      return this.#succeed(round);
    }
    this.#fail(round);
  }

  #startRound(): void {
    const target = this.#nextTarget();
    if (target !== undefined) this.#probe(target);
  }

  /**
   * Returns the next present member in the list (protocol/membership §11.1). At the end of the
   * list, the search continues through the whole reshuffled list, so that no round is skipped while
   * there is a member to probe.
   */
  #nextTarget(): Member | undefined {
    const { members, options } = this.#state;
    let hasWrapped = false;
    for (;;) {
      const member = members.all[this.#index];
      if (member === undefined) {
        if (hasWrapped) return undefined;
        hasWrapped = true;
        this.#beginCycle();
        continue;
      }
      this.#index += 1;
      if (member.name !== options.name && isPresent(member)) return member;
    }
  }

  /**
   * Starts a new cycle by removing members that have been gone long enough and shuffling the rest
   * (protocol/membership §12). While this node's health is degraded, an unanswered probe takes
   * several seconds. Suspects are then probed last, so that they don't delay the first probe of
   * another member that has crashed.
   */
  #beginCycle(): void {
    const { awareness, members, nowMs, options } = this.#state;
    this.#index = 0;
    members.reset(
      (member) =>
        !isPresent(member) &&
        member.name !== options.name &&
        nowMs - member.stateChangeMs > options.gossipToTheDeadMs,
      ({ state }) => awareness.score > 0 && state === 'suspect',
    );
  }

  #probe(target: Member): void {
    const { nowMs, options, awareness, openPings, self } = this.#state;
    const sequence = openPings.open({ type: 'probe' });
    const ping: Ping = {
      type: 'ping',
      sequence,
      node: target.name,
      sourceAddress: self.address,
      sourcePort: self.port,
      sourceNode: options.name,
    };
    const timeoutMs = nowMs + options.probeTimeoutMs;
    const deadlineMs = nowMs + awareness.scaleMs(options.probeIntervalMs);
    this.#round = {
      sequence,
      target,
      ping,
      sentMs: nowMs,
      timeoutMs,
      deadlineMs,
      isIndirect: false,
      sendFailed: false,
      nacksExpected: 0,
      nacks: 0,
      streamContact: false,
    };
    this.#sendPing(target, ping);
    this.#state.schedule({ type: 'probeTimeout', sequence }, timeoutMs);
    this.#state.schedule({ type: 'probeDeadline', sequence }, deadlineMs);
  }

  /**
   * Sends a suspect the accusation together with the ping, so that it can refute immediately
   * (Lifeguard §IV-C).
   */
  #sendPing(target: Member, ping: Ping) {
    const to = target.endpoint;
    const bytes = encodeMessage(ping);
    if (target.state !== 'suspect') return sendWithGossip(this.#state, to, bytes, ping.sequence);
    const { name: node, incarnation } = target;
    const from = this.#state.options.name;
    const accusation = encodeMessage({ type: 'suspect', incarnation, node, from });
    sendParts(this.#state, to, [bytes, accusation], speaksChecksum(this.#state, to), ping.sequence);
  }

  #probeIndirectly(round: Round): void {
    const { options } = this.#state;
    const { target, ping } = round;
    round.isIndirect = true;
    round.nacksExpected = askHelpers(this.#state, target, ping);
    if (options.disableStreamProbes || target.versions.protocolMax < streamPingVersion) return;
    const { deadlineMs } = round;
    this.#state.emit({ type: 'streamProbe', to: target.endpoint, ping, deadlineMs });
  }

  #succeed(round: Round): void {
    this.#state.outages.probeAnswered(this.#state.nowMs);
    // Leave this node's health score unchanged if the direct ping could not be sent and only other
    // members reached the target.
    if (!round.sendFailed) this.#state.awareness.apply(-1);
    this.#end(round);
  }

  /**
   * Handles a failed probe. Each missing nack suggests that the problem is on this node, and raises
   * its health score. If no nacks were expected, the failure itself raises the score by one
   * (Lifeguard §IV-A).
   */
  #fail(round: Round): void {
    this.#state.metrics.add('memberlist.degraded.probe');
    this.#state.outages.probeFailed(this.#state.nowMs);
    const { nacksExpected, nacks, target } = round;
    this.#state.awareness.apply(nacksExpected > 0 ? Math.max(0, nacksExpected - nacks) : 1);
    const { incarnation, name: node } = target;
    const from = this.#state.options.name;
    applySuspect(this.#state, { type: 'suspect', incarnation, node, from }, 'no answer to a probe');
    this.#end(round);
  }

  #endWithoutVerdict(round: Round): void {
    this.#state.awareness.apply(1);
    this.#end(round);
  }

  #end(round: Round): void {
    const { metrics, openPings, nowMs } = this.#state;
    metrics.add('memberlist.probeNode', nowMs - round.sentMs);
    openPings.close(round.sequence);
    this.#round = undefined;
    if (!this.#isTickPending) return;
    this.#isTickPending = false;
    this.#startRound();
  }

  #current(sequence: number): Round | undefined {
    return this.#round?.sequence === sequence ? this.#round : undefined;
  }
}

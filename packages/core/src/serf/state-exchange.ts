import type { SwimNotice } from '../swim/output.js';
import { tooManyStates } from '../swim/push-pull.js';
import { StepQueue } from '../swim/step-queue.js';
import { DecodeError } from '../wire/decode-error.js';
import { type EventGroup, type SerfState, serfMessageType } from '../wire/serf-messages.js';
import { decodeSerfState, encodeSerfState } from '../wire/serf-state-codec.js';
import { isNextStep, type Steps } from '../wire/steps.js';
import type { SerfContext } from './context.js';
import type { Intents } from './intents.js';
import type { LamportClock } from './lamport-clock.js';
import type { Members } from './members.js';
import type { ReceivedQueries } from './queries/received-queries.js';
import type { UserEvents } from './user-events.js';

type Received = Extract<SwimNotice, { type: 'userState' }>;

export interface StateExchangeParts {
  readonly members: Members;
  readonly intents: Intents;
  readonly events: UserEvents;
  readonly queries: ReceivedQueries;
}

/** The Serf layer's part of a push/pull (protocol/serf §16). */
export class StateExchange {
  readonly #context: SerfContext;
  readonly #parts: StateExchangeParts;
  readonly #merges: StepQueue;

  constructor(context: SerfContext, parts: StateExchangeParts) {
    this.#context = context;
    this.#parts = parts;
    this.#merges = new StepQueue(() => context.schedule({ type: 'merge' }, 0));
  }

  /** Captures this node's current state. Encoding is deferred. */
  localState(isJoin: boolean): Steps<Uint8Array> {
    const { members, intents, events, queries } = this.#parts;
    return encodeSerfState({
      type: 'state',
      ltime: intents.clock.time,
      statusLTimes: members.statusLTimes(),
      leftMembers: this.#leftMembers(),
      eventLTime: events.seen.clock.time,
      ...events.groups(isJoin),
      queryLTime: queries.seen.clock.time,
    });
  }

  /**
   * Returns the names of the members that left. A node that is leaving includes itself. Otherwise,
   * receivers would interpret its status time as a join, and drop the subsequent leave intent as
   * old (protocol/serf §16.2).
   */
  #leftMembers(): string[] {
    const { self } = this.#context;
    const { members } = this.#parts;
    const left = members.left().map((member) => member.name);
    if (members.get(self)?.status === 'leaving') left.push(self);
    return left;
  }

  /**
   * Merges another node's state. Nothing is rebroadcast, because other members get it through their
   * own push/pulls.
   */
  receive(notice: Received): void {
    if (!this.#merges.add(this.#steps(notice))) this.#finish(notice, tooManyStates);
  }

  /** Handles the `merge` timer. */
  continueMerge(): void {
    this.#merges.next();
  }

  *#steps(notice: Received): Steps<void> {
    const state = yield* this.#read(notice.state);
    if (state !== undefined) yield* this.#merge(state, notice);
    this.#finish(notice, undefined);
  }

  #finish({ exchange }: Received, refusal: string | undefined): void {
    this.#context.emit({ type: 'pushPullMerged', exchange, refusal });
  }

  /** Decodes a state. A malformed one is rejected entirely. */
  *#read(bytes: Uint8Array): Steps<SerfState | undefined> {
    try {
      if (bytes[0] === serfMessageType.state) return yield* decodeSerfState(bytes);
      this.#context.refuse(`expected Serf state in a push/pull, got a message of type ${bytes[0]}`);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#context.refuse(error.message);
    }
    return undefined;
  }

  *#merge(state: SerfState, { isAnswer, isJoin, ignoreOld }: Received): Steps<void> {
    const { intents, events, queries } = this.#parts;
    this.#witness(intents.clock, state.ltime, isAnswer);
    this.#witness(events.seen.clock, state.eventLTime, isAnswer);
    this.#witness(queries.seen.clock, state.queryLTime, isAnswer);
    if (events.met(state.eventLTime, isJoin)) queries.seen.start();
    yield* this.#mergeStatuses(state);
    if (ignoreOld) events.seen.ignoreBefore(state.eventLTime);
    yield* this.#mergeEvents([...(state.recentEvents ?? []), ...state.events]);
  }

  /**
   * Witnesses a remote clock. A clock holds the time of the next message, so the time of the latest
   * message is one less.
   */
  #witness(clock: LamportClock, time: number, isAnswer: boolean): void {
    if (time === 0) return;
    if (isAnswer ? clock.catchUp(time - 1) : clock.witness(time - 1)) return;
    this.#context.refuse(`the Lamport time ${time} is out of range`);
  }

  /**
   * Applies the members that left first, each at its status time plus one. Applying the same time
   * as a join would block the leave. A node that has come back finds its own name in this list and
   * refutes it.
   *
   * The sender may not have heard yet of a member that has just come back. Believing it would mark
   * that member as leaving, and its next crash would pass for a leave (protocol/serf §16.2).
   */
  *#mergeStatuses(state: SerfState): Steps<void> {
    const { self, nowMs, options } = this.#context;
    const { intents, members } = this.#parts;
    const recentMs = nowMs - options.broadcastTimeoutMs;
    const left = new Set(state.leftMembers);
    let index = 0;
    for (const node of left) {
      if (isNextStep(index)) yield;
      index += 1;
      const ltime = (state.statusLTimes.get(node) ?? 0) + 1;
      if (node === self) intents.refuteLeft(ltime);
      else if (!members.hasReturned(node, recentMs))
        intents.applyLeave({ ltime, node, prune: false });
    }
    for (const [node, ltime] of state.statusLTimes) {
      if (isNextStep(index)) yield;
      index += 1;
      if (left.has(node)) continue;
      if (node === self) intents.supersede(ltime);
      else if (ltime > (members.statusLTime(node) ?? -1)) intents.applyJoin({ ltime, node });
    }
  }

  /** Delivers the events in Lamport order. A push/pull doesn't include their coalesce flag. */
  *#mergeEvents(groups: readonly ((EventGroup & { ageMs?: number }) | undefined)[]): Steps<void> {
    const filled = groups.filter((group) => group !== undefined);
    let index = 0;
    for (const { ltime, events, ageMs } of filled.sort((a, b) => a.ltime - b.ltime)) {
      for (const event of events) {
        if (isNextStep(index)) yield;
        index += 1;
        this.#parts.events.take({ ltime, ...event, coalesce: false }, ageMs);
      }
    }
  }
}

import type { BroadcastQueue } from '../swim/broadcast-queue.js';
import type { SwimNotice } from '../swim/output.js';
import { memberNameProblem } from '../wire/member-name.js';
import { encodeSerfMessage } from '../wire/serf-codec.js';
import type { SerfContext } from './context.js';
import type { RequestId } from './input.js';
import type { Intents } from './intents.js';
import type { Members } from './members.js';

export interface LeavesParts {
  readonly members: Members;
  readonly intents: Intents;
  /** The intent queue, which reports when a message has been sent. */
  readonly queue: BroadcastQueue;
}

/**
 * If a member is still leaving after this multiple of the normal leave duration, another leave
 * intent is sent for it.
 */
const overdueFactor = 4;

/** The current step of this node's leave (protocol/serf §10.3). */
interface Leave {
  readonly request: RequestId;
  readonly step: 'intent' | 'membership' | 'propagation';
}

/**
 * Handles this node's graceful leave and the forced leaves of other members (protocol/serf §10.3,
 * §10.4).
 */
export class Leaves {
  readonly #context: SerfContext;
  readonly #parts: LeavesParts;
  #leave: Leave | undefined;
  /** Forced leaves whose message is still in the queue. */
  readonly #removals = new Set<RequestId>();

  constructor(context: SerfContext, parts: LeavesParts) {
    this.#context = context;
    this.#parts = parts;
  }

  leave(request: RequestId): void {
    const { state } = this.#context;
    if (state !== 'alive') {
      this.#done(request, state === 'leaving' ? 'Leave already in progress' : undefined);
      return;
    }
    this.#context.state = 'leaving';
    this.#leave = { request, step: 'intent' };
    const intent = this.#parts.intents.announceOwnLeave(false);
    if (!this.#hasReceivers) return;
    this.#parts.queue.add(encodeSerfMessage(intent), { token: request });
    this.#scheduleTimeout(request);
  }

  forceLeave(request: RequestId, node: string, prune: boolean): void {
    // No member can have this name. As with any unknown name, this succeeds without doing anything.
    if (memberNameProblem(node) !== undefined) {
      this.#done(request);
      return;
    }
    const intent = this.#parts.intents.announceLeave(node, prune);
    // If the intent is about this node and the node is alive, `announceLeave` has already refuted
    // it, so only the refutation should be broadcast.
    const isRefuted = node === this.#context.self && this.#context.state === 'alive';
    if (isRefuted || !this.#hasReceivers) {
      this.#done(request);
      return;
    }
    // Broadcast the intent. It must also reach the member that it names, so that the member can
    // refute it if it is alive.
    this.#removals.add(request);
    this.#parts.queue.add(encodeSerfMessage(intent), { token: request });
    this.#scheduleTimeout(request);
  }

  /**
   * Sends a newer leave intent for members that have been leaving for too long. A leave intent and
   * the member's own join intent can have the same Lamport time. Some members then list it as
   * leaving and others as alive, and push/pull never resolves that. If the member is alive, it
   * refutes the newer intent.
   */
  remindOverdue(): void {
    const { state, options, nowMs } = this.#context;
    if (state !== 'alive') return;
    const { broadcastTimeoutMs, leavePropagateDelayMs } = options;
    const { members, intents, queue } = this.#parts;
    const waitMs = overdueFactor * (broadcastTimeoutMs + leavePropagateDelayMs);
    for (const name of members.overdue(nowMs - waitMs)) {
      queue.add(encodeSerfMessage(intents.announceLeave(name, false)));
    }
  }

  /**
   * Moves each leave to its next step if the wait for the current one has finished. Call this after
   * every input.
   */
  settle(): void {
    for (const { token } of this.#parts.queue.takeFinished()) this.#messageSent(token);
    const isWaiting = this.#removals.size > 0 || this.#leave !== undefined;
    if (isWaiting && !this.#parts.members.hasOther('alive')) this.#stopWaiting();
  }

  /** Handles the `broadcastWait` timer. */
  timedOut(request: RequestId): void {
    if (this.#removals.delete(request)) {
      this.#done(request, 'timed out broadcasting node removal');
    } else if (this.#isLeaving(request, 'intent')) {
      this.#context.emit({ type: 'report', code: 'leaveIncomplete', step: 'intent' });
      this.#leaveMembership(request);
    }
  }

  /** Called when the membership layer has finished its part of the leave. */
  membershipLeft(notice: Extract<SwimNotice, { type: 'broadcastFinished' }>): void {
    if (!this.#isLeaving(notice.token, 'membership')) return;
    if (notice.outcome === 'timeout') {
      this.#context.emit({ type: 'report', code: 'leaveIncomplete', step: 'membership' });
    }
    this.#propagate(notice.token);
  }

  /** Handles the `leavePropagated` timer. */
  propagated(): void {
    if (this.#leave?.step !== 'propagation') return;
    const { request } = this.#leave;
    this.#leave = undefined;
    this.#context.state = 'left';
    this.#done(request);
  }

  #messageSent(request: RequestId): void {
    if (this.#removals.delete(request)) this.#done(request);
    else if (this.#isLeaving(request, 'intent')) this.#leaveMembership(request);
  }

  /** Stops waiting for the queued messages, because no live member is left to receive them. */
  #stopWaiting(): void {
    for (const request of this.#removals) this.#messageSent(request);
    if (this.#leave?.step === 'intent') this.#leaveMembership(this.#leave.request);
    if (this.#leave?.step !== 'membership' || this.#parts.members.hasOther('leaving')) return;
    this.#propagate(this.#leave.request);
  }

  /**
   * Starts the membership layer's part of the leave, and repeats the leave intent with a later time
   * so that both go out in the same packets. The repeat is needed because a push/pull may have
   * delivered the first intent's time before the intent itself. Members that interpreted that time
   * as a join drop the first intent as old, and would report this node as failed.
   */
  #leaveMembership(request: RequestId): void {
    const context = this.#context;
    this.#leave = { request, step: 'membership' };
    if (this.#hasReceivers) {
      const intent = this.#parts.intents.announceOwnLeave(true);
      this.#parts.queue.add(encodeSerfMessage(intent));
    }
    const timeoutMs = context.options.broadcastTimeoutMs;
    context.feedSwim({ type: 'leave', token: request, timeoutMs });
  }

  /**
   * Whether any other member can receive messages. This includes members that are leaving, although
   * no step waits for them.
   */
  get #hasReceivers(): boolean {
    return this.#parts.members.hasOther('alive', 'leaving');
  }

  /**
   * Keeps this node running to answer probes until the leave has spread. A node that is alone need
   * not wait.
   */
  #propagate(request: RequestId): void {
    this.#leave = { request, step: 'propagation' };
    if (!this.#hasReceivers) {
      this.propagated();
      return;
    }
    const delayMs = this.#context.options.leavePropagateDelayMs;
    this.#context.schedule({ type: 'leavePropagated' }, delayMs);
  }

  #isLeaving(request: RequestId, step: Leave['step']): boolean {
    return this.#leave?.request === request && this.#leave.step === step;
  }

  #scheduleTimeout(request: RequestId): void {
    const { options } = this.#context;
    this.#context.schedule({ type: 'broadcastWait', request }, options.broadcastTimeoutMs);
  }

  #done(request: RequestId, error?: string): void {
    this.#context.emit({ type: 'done', request, error });
  }
}

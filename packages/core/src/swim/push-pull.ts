import type { PushPullNode } from '../wire/messages.js';
import type { Steps } from '../wire/steps.js';
import { adoptAddressForm, applyAlive } from './alive-rule.js';
import { applyDead } from './dead-rule.js';
import { isIncarnation } from './incarnation.js';
import type { ExchangeId, SwimInput } from './input.js';
import { versionProblem } from './message-checks.js';
import { choose } from './random.js';
import { noteDeclaredDead } from './refute.js';
import { pushPullDelayMs } from './scaling.js';
import type { SwimState } from './state.js';
import { StepQueue } from './step-queue.js';
import { applySuspect, checkForStall } from './suspect-rule.js';

/** Larger states are merged incrementally, yielding to packets and timers between steps. */
const smallState = 250;

/**
 * Number of members merged per step. That is a few milliseconds of work at most, even before the
 * JIT has warmed up.
 */
const membersPerStep = 50;

/** The reason for rejecting a state when the merge queue is full. */
export const tooManyStates = 'too many pending state merges';

type Received = Extract<SwimInput, { type: 'pushPullAnswer' | 'pushPullRequest' }>;

/**
 * Exchanges the full state with a random member at regular intervals, which repairs what gossip
 * missed (protocol/membership §8, §17).
 */
export class PushPull {
  readonly #state: SwimState;
  #dueMs = Number.POSITIVE_INFINITY;
  readonly #merges: StepQueue;

  constructor(state: SwimState) {
    this.#state = state;
    this.#merges = new StepQueue(() => state.schedule({ type: 'merge' }, state.nowMs));
  }

  /** Schedules the next exchange at a random point in the interval. */
  start(): void {
    const { options, members, random } = this.#state;
    if (options.pushPullIntervalMs <= 0) return;
    this.#scheduleIn(pushPullDelayMs(options.pushPullIntervalMs, members.length) * random());
  }

  tick(dueMs: number): void {
    if (dueMs !== this.#dueMs) return;
    checkForStall(this.#state, this.#dueMs);
    const { members, options, self, random } = this.#state;
    this.#scheduleIn(pushPullDelayMs(options.pushPullIntervalMs, members.length));
    const [partner] = choose(
      1,
      members.all,
      (member) => member !== self && member.state === 'alive',
      random,
    );
    if (partner === undefined) return;
    const { endpoint: to, name: node } = partner;
    this.#state.emit({ type: 'pushPull', to, node, join: false });
  }

  /** Sends this node's state over a stream. */
  send(exchange: ExchangeId, join: boolean): void {
    const nodes = [...this.#state.members.all];
    const userState = this.#state.hooks.localState(join);
    this.#state.emit({ type: 'pushPullSend', exchange, state: { join, nodes, userState } });
  }

  /**
   * Merges the peer's state or rejects it entirely. A large state takes several steps, during which
   * other merges are queued.
   */
  merge(input: Received): void {
    if (!this.#merges.add(this.#steps(input))) this.#refuse(input.exchange, tooManyStates);
  }

  /** Handles the `merge` timer. */
  continueMerge(): void {
    this.#merges.next();
  }

  *#steps(input: Received): Steps<void> {
    const { exchange, state } = input;
    const { nodes, userState } = state;
    const isLarge = nodes.length > smallState;
    if (isLarge) yield;
    const join = input.type === 'pushPullAnswer' ? input.join : input.state.join;
    const refusal = this.#refusal(nodes, join);
    if (refusal !== undefined) return this.#refuse(exchange, refusal);
    const perStep = isLarge ? membersPerStep : smallState;
    for (let start = 0; start < nodes.length; start += perStep) {
      if (isLarge) yield;
      this.#state.origin = input.type === 'pushPullRequest' ? input.from : undefined;
      for (const node of nodes.slice(start, start + perStep)) mergeNode(this.#state, node);
    }
    if (isLarge) yield;
    if (userState.length > 0) {
      const isAnswer = input.type === 'pushPullAnswer';
      const ignoreOld = isAnswer && input.ignoreOld === true;
      const notice = { exchange, state: userState, isAnswer, isJoin: join, ignoreOld };
      this.#state.emit({ type: 'userState', ...notice });
    } else {
      this.#state.emit({ type: 'pushPullMerged', exchange, refusal: undefined });
    }
  }

  #refuse(exchange: ExchangeId, refusal: string): void {
    if (this.#state.mayReport('mergeRefused')) {
      this.#state.emit({ type: 'report', code: 'mergeRefused', reason: refusal });
    }
    this.#state.emit({ type: 'pushPullMerged', exchange, refusal });
  }

  /** Returns why a state must be rejected, or `undefined` if it is acceptable. */
  #refusal(nodes: readonly PushPullNode[], join: boolean): string | undefined {
    const problem = versionProblem(nodes, this.#state.members.all);
    if (problem !== undefined || !join) return problem;
    return this.#state.hooks.mergeVerdict?.(nodes);
  }

  #scheduleIn(delayMs: number) {
    this.#dueMs = this.#state.nowMs + delayMs;
    this.#state.schedule({ type: 'pushPullTick', dueMs: this.#dueMs }, this.#dueMs);
  }
}

/**
 * Merges one member from the peer's list. A dead member is only marked as suspect, with this node
 * as the accuser, so that it has time to refute (protocol/membership §8, M15).
 */
function mergeNode(state: SwimState, node: PushPullNode) {
  const { name, incarnation } = node;
  if (name === state.options.name) {
    adoptOwnAddressForm(state, node);
    if (node.state === 'dead' && isIncarnation(incarnation)) noteDeclaredDead(state, incarnation);
  }
  switch (node.state) {
    case 'alive': {
      const { address, port, meta, versions } = node;
      return applyAlive(state, {
        type: 'alive',
        incarnation,
        node: name,
        address,
        port,
        meta,
        versions,
      });
    }
    case 'left':
      return applyDead(state, { type: 'dead', incarnation, node: name, from: name });
    case 'dead':
    case 'suspect': {
      const from = state.options.name;
      return applySuspect(state, { type: 'suspect', incarnation, node: name, from }, 'push/pull');
    }
    case 'unknown':
      return;
  }
}

/**
 * If an accusation encodes this node's address differently, the refutation must use that encoding,
 * or members ignore it.
 */
function adoptOwnAddressForm(
  state: SwimState,
  { state: nodeState, address, port, incarnation }: PushPullNode,
) {
  // Alive entries are handled by `applyAlive`.
  if (nodeState === 'alive' || nodeState === 'unknown' || state.hasLeft) return;
  if (!isIncarnation(incarnation) || incarnation < state.self.incarnation) return;
  adoptAddressForm(state, address, port);
}

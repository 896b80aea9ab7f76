import type { NodeLease } from '@tserf/agent/experimental';
import type { Answer, RolloutHost } from '../host/host.js';
import type { Impact } from '../protocol/impact.js';
import type { GrantType, StepName } from '../protocol/messages.js';
import type { RolloutKey } from '../protocol/rollout-key.js';
import type { RolloutSpec } from '../protocol/spec.js';
import {
  type ActiveStep,
  type EndedStep,
  initialStepState,
  nextStepState,
  type StepEvent,
  type StepReply,
} from './step-machine.js';

/** Polling interval for a node that is unresponsive, busy, or about to change state. */
export const retryMs = 500;

/** What a driver needs of its `Participant`. */
interface DrivenNode {
  readonly name: string;
  readonly lease: NodeLease;
  readonly isGone: boolean;
  readonly impact: Impact | undefined;
  keepLease(): Promise<unknown>;
  refresh(): void;
}

interface DriverContext {
  readonly host: RolloutHost;
  readonly spec: RolloutSpec;
  readonly key: RolloutKey;
  /** Aborts when the participant is stopped. */
  readonly signal: AbortSignal;
  mayStart(): Promise<boolean>;
  mayHalt(): Promise<boolean>;
  isUndoing(): boolean;
}

interface DriveOptions {
  readonly sources: readonly string[];
  /** Why the node has failed, for a `revert`. */
  readonly failure?: string | undefined;
  /** Whether the node may already have received the request for this step. */
  readonly isRepeated: boolean;
  isWanted(): boolean;
  onReply(reply: StepReply): void;
}

/** The I/O shell of the step machine, for one node. */
export class StepDriver {
  readonly #node: DrivenNode;
  readonly #context: DriverContext;

  constructor(node: DrivenNode, context: DriverContext) {
    this.#node = node;
    this.#context = context;
  }

  /**
   * Performs the tasks of the step machine until the step ends. Resolves to undefined if the
   * participant is stopped or the step is no longer wanted before then.
   */
  async drive(step: StepName, options: DriveOptions): Promise<EndedStep | undefined> {
    const { isRepeated, isWanted, onReply } = options;
    let state = initialStepState(step, isRepeated);
    while (!this.#context.signal.aborted && isWanted()) {
      if (state.status !== 'active') return state;
      const event = await this.#perform(state, options);
      if (event.type === 'replied' && isWanted()) onReply(event.reply);
      state = nextStepState(state, event);
    }
    return undefined;
  }

  /** Returns the fencing token and proof that bind a message to the node's current lease. */
  grant(type: GrantType, terms: { readonly mustOverlap?: boolean } = {}) {
    const { key, spec } = this.#context;
    const fencingToken = this.#node.lease.token ?? 'none';
    return {
      ...terms,
      fencingToken,
      proof: key.prove(spec.id, { type, node: this.#node.name, fencingToken, ...terms }),
    };
  }

  async #perform(
    { step, task }: ActiveStep,
    { sources, failure }: DriveOptions,
  ): Promise<StepEvent> {
    const { host, spec } = this.#context;
    const name = { resource: spec.resource, rollout: spec.id, step };
    const eventOf = ({ reply }: Answer<StepReply>): StepEvent =>
      reply === undefined
        ? { type: 'silent', nowMs: host.nowMs(), isGone: this.#node.isGone }
        : { type: 'replied', reply };
    switch (task.type) {
      case 'send': {
        const isChange = step !== 'prepare' && step !== 'migrate';
        const mustOverlap = isChange && this.#node.impact?.type === 'overlap';
        const input = {
          ...name,
          ...this.grant(step, { mustOverlap }),
          sources: [...sources],
          failure,
        };
        return eventOf(await host.ask(this.#node.name, 'step', input));
      }
      case 'poll':
        if (step === 'apply' && this.#context.isUndoing()) await this.#halt();
        return eventOf(await host.ask(this.#node.name, 'poll', name));
      case 'decide':
        return { type: 'decided', isSpare: await this.#context.mayStart() };
      case 'fence':
        await this.#node.lease.release();
        if (!this.#context.signal.aborted) await this.#node.keepLease();
        return { type: 'fenced', isFenced: this.#node.lease.isFresh };
      case 'pause':
        this.#node.refresh();
        await host.pause(retryMs);
        return { type: 'paused' };
    }
  }

  /** This precedes every poll, so a lost message or a restart of the node only delays it. */
  async #halt(): Promise<void> {
    const { host, spec, mayHalt } = this.#context;
    const type = (await mayHalt()) ? 'halt' : 'halt-unless-serving';
    const name = { resource: spec.resource, rollout: spec.id };
    await host.ask(this.#node.name, 'halt', { ...name, type, ...this.grant(type) });
  }
}

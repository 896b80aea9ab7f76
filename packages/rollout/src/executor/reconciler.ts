import { reasonOf } from '@tserf/agent/plugin';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { RolloutHost } from '../host/host.js';
import { isSame, type Spec } from '../protocol/spec.js';
import type { Executor } from './executor.js';

/** A node that has just started knows neither the members nor the newest specs. */
export const startMs = 5_000;

/** Average interval between two comparisons of the actual and the desired state. */
const lookMs = 2_000;

/** Exponential backoff between two requests for a reconciliation. */
const callMs = { first: 10_000, longest: 120_000 };

/** Others may lack the same, for example after a power cut. */
const gatherMs = 3_000;

interface Call {
  /** The spec that this node lacks. */
  readonly spec: string;
  readonly times: number;
  readonly nextMs: number;
}

export interface ReconcilerOptions {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  executor(resource: string): Executor;
  /** Runs a rollout for the nodes that lack this spec's version. Resolves when it has finished. */
  run(spec: Spec): Promise<unknown>;
}

/** Converges nodes that were down or are new. A node that lacks the desired version asks a member to coordinate a reconciliation. */
export class Reconciler {
  readonly #options: ReconcilerOptions;
  /** By resource. */
  readonly #calls = new Map<string, Call>();
  /** The resources whose reconciliation this node is coordinating. */
  readonly #inProgress = new Set<string>();

  constructor(options: ReconcilerOptions) {
    this.#options = options;
  }

  /** Continuously compares the actual with the desired state. Never resolves. */
  async run(): Promise<void> {
    const { host, store } = this.#options;
    await Promise.all(host.resources().map((resource) => this.#drainEmpty(resource)));
    await host.pause(startMs);
    for (;;) {
      const resources = [...new Set([...host.resources(), ...store.resources])];
      await Promise.all(resources.map((resource) => this.#look(resource)));
      const failures = resources.map(
        (resource) => [resource, this.#options.executor(resource).failure] as const,
      );
      host.report(
        failures.flatMap(([resource, text]) => (text === undefined ? [] : `${resource}: ${text}`)),
      );
      await host.pause(lookMs * (0.5 + host.random()));
    }
  }

  /** Coordinates a reconciliation, because some node lacks this spec's version. */
  async help(spec: Spec): Promise<void> {
    const { resource } = spec;
    if (this.#inProgress.has(resource) || this.#options.executor(resource).isBusy) return;
    this.#inProgress.add(resource);
    try {
      await this.#options.host.pause(gatherMs);
      await this.#options.run(spec);
    } finally {
      this.#inProgress.delete(resource);
    }
  }

  /** A node without any version gets no requests before it has one. */
  async #drainEmpty(name: string): Promise<void> {
    const { host } = this.#options;
    const resource = host.resource(name);
    if (typeof resource === 'string' || resource.drainMs === undefined) return;
    if (await resource.isEmpty?.().catch(() => false)) await host.drain(name, true);
  }

  async #look(name: string): Promise<void> {
    const { host, store, executor: executorOf } = this.#options;
    const executor = executorOf(name);
    if (executor.isBusy) return;
    const { actual } = executor.changer;
    const desired = store.desiredFor(host.self, name);
    if (desired?.content === undefined || isSame(actual, desired)) {
      this.#calls.delete(name);
      if (desired !== undefined && desired.content === undefined && actual !== undefined)
        await executor.forget(desired);
      await host.drain(name, false);
      return;
    }
    const resource = host.resource(name);
    if (typeof resource === 'string' || (await resource.refuses(desired).catch(reasonOf))) return;
    await this.#drainEmpty(name);
    if (!executor.inBackoff) await this.#call(desired);
  }

  /** Asks a target of the spec for a reconciliation, and after some time the next one. All nodes begin with the same one. */
  async #call(spec: Spec): Promise<void> {
    const { host, store } = this.#options;
    const last = this.#calls.get(spec.resource);
    const { times, nextMs } = last?.spec === spec.id ? last : { times: 0, nextMs: 0 };
    if (host.nowMs() < nextMs) return;
    const names = host
      .members()
      .filter((member) => member.status === 'alive' && store.isFor(spec, member))
      .map(({ name }) => name)
      .sort();
    const name = names[times % names.length];
    if (name === undefined) return;
    const answer = await host.ask(name, {
      type: 'behind',
      resource: spec.resource,
      spec: spec.text,
    });
    const pauseMs = answer && Math.min(callMs.longest, callMs.first * 2 ** times);
    const next = { spec: spec.id, times: times + 1, nextMs: host.nowMs() + (pauseMs ?? 0) };
    this.#calls.set(spec.resource, next);
  }
}

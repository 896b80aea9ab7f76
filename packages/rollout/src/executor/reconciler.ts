import { reasonOf } from '@tserf/agent/plugin';
import type { OrderBook } from '../desired-state/spec-store.js';
import type { RolloutHost } from '../host/host.js';
import { isSame, type Order } from '../protocol/spec.js';
import type { Receiver } from './executor.js';

/** A node that has just started knows neither the members nor the newest orders. */
export const startMs = 5_000;

/** Between two comparisons of what a node has with what is wanted. */
const lookMs = 2_000;

/** Between two calls for help. The pause doubles each time. */
const callMs = { first: 10_000, longest: 120_000 };

/** Others may lack the same, for example after a power cut. */
const gatherMs = 3_000;

interface Call {
  /** The order that this node lacks. */
  readonly order: string;
  readonly times: number;
  readonly nextMs: number;
}

export interface CatchUpOptions {
  readonly host: RolloutHost;
  readonly book: OrderBook;
  receiver(resource: string): Receiver;
  /** Runs a rollout for the nodes that lack what this order wants. Resolves when it is over. */
  run(order: Order): Promise<unknown>;
}

/** Brings the wanted versions to nodes that were away or are new. A node that lacks a version asks another member for a catch-up. */
export class CatchUp {
  readonly #options: CatchUpOptions;
  /** By resource. */
  readonly #calls = new Map<string, Call>();
  /** The items that this node looks after at the moment. */
  readonly #caresFor = new Set<string>();

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** Compares what this node has with what is wanted. Never resolves. */
  async run(): Promise<void> {
    const { host, book } = this.#options;
    await Promise.all(host.items().map((resource) => this.#drainEmpty(resource)));
    await host.pause(startMs);
    for (;;) {
      const items = [...new Set([...host.items(), ...book.items])];
      await Promise.all(items.map((resource) => this.#look(resource)));
      const failures = items.map(
        (resource) => [resource, this.#options.receiver(resource).failure] as const,
      );
      host.report(
        failures.flatMap(([resource, text]) => (text === undefined ? [] : `${resource}: ${text}`)),
      );
      await host.pause(lookMs * (0.5 + host.random()));
    }
  }

  /** Another node, or this one, lacks what this order wants. */
  async help(order: Order): Promise<void> {
    const { resource } = order;
    if (this.#caresFor.has(resource) || this.#options.receiver(resource).isBusy) return;
    this.#caresFor.add(resource);
    try {
      await this.#options.host.pause(gatherMs);
      await this.#options.run(order);
    } finally {
      this.#caresFor.delete(resource);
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
    const { host, book, receiver: receiverOf } = this.#options;
    const receiver = receiverOf(name);
    if (receiver.isBusy) return;
    const { has } = receiver.changer;
    const wanted = book.wantedBy(host.self, name);
    if (wanted?.content === undefined || isSame(has, wanted)) {
      this.#calls.delete(name);
      if (wanted !== undefined && wanted.content === undefined && has !== undefined)
        await receiver.forget(wanted);
      await host.drain(name, false);
      return;
    }
    const resource = host.resource(name);
    if (typeof resource === 'string' || (await resource.refuses(wanted).catch(reasonOf))) return;
    await this.#drainEmpty(name);
    if (!receiver.isLater) await this.#call(wanted);
  }

  /** Asks a receiver of the order for a catch-up, and after some time the next one. All nodes begin with the same one. */
  async #call(order: Order): Promise<void> {
    const { host, book } = this.#options;
    const last = this.#calls.get(order.resource);
    const { times, nextMs } = last?.order === order.id ? last : { times: 0, nextMs: 0 };
    if (host.nowMs() < nextMs) return;
    const names = host
      .members()
      .filter((member) => member.status === 'alive' && book.isFor(order, member))
      .map(({ name }) => name)
      .sort();
    const name = names[times % names.length];
    if (name === undefined) return;
    const answer = await host.ask(name, {
      type: 'behind',
      resource: order.resource,
      order: order.text,
    });
    const pauseMs = answer && Math.min(callMs.longest, callMs.first * 2 ** times);
    const next = { order: order.id, times: times + 1, nextMs: host.nowMs() + (pauseMs ?? 0) };
    this.#calls.set(order.resource, next);
  }
}

import { tagsProblem, type Unfitness, unfitTag } from '@tserf/core/internal';
import type { Warning } from '../health/protocol.js';
import { Warnings } from '../health/warnings.js';
import type { Agent } from '../node/agent.js';
import { askerOf } from '../node/declared-queries.js';
import { loggerOf } from '../system/log/log-record.js';
import { checkClock } from './clock-check.js';
import type { NodeWarning } from './facts.js';
import { type PublishedWarnings, publishedWarnings } from './published-warnings.js';

export interface WarningSources {
  /** The warnings that plugins have raised, and those about handlers that don't work. */
  handlerWarnings(): readonly Warning[];
  plugins(): readonly string[];
}

const clockCheckMs = 30_000;

/** Gathers everything that this node knows to be wrong with itself. */
export class OwnWarnings {
  readonly #agent: Agent;
  readonly #sources: WarningSources;
  readonly #ofAgent: Warnings;
  #published: PublishedWarnings = { warnings: [], atMs: Number.NEGATIVE_INFINITY };

  constructor(agent: Agent, sources: WarningSources) {
    this.#agent = agent;
    this.#sources = sources;
    const log = loggerOf((level, text) => agent.log(level, `agent: ${text}`));
    // Gauges belong to plugins.
    this.#ofAgent = new Warnings({ log, gauge() {} });
  }

  /** The warnings for the inventory, as of the last `refresh`. */
  get published(): readonly NodeWarning[] {
    return this.#published.warnings;
  }

  set(name: string, message: string | undefined): void {
    this.#ofAgent.set('plugin', name, message);
  }

  list(): Warning[] {
    return [...this.#ofAgent.list(), ...this.#sources.handlerWarnings()];
  }

  /** Returns whether `published` has changed. */
  refresh(): boolean {
    this.set('tags', this.#tagsWarning());
    const before = this.#published;
    this.#published = publishedWarnings(before, this.list(), performance.now());
    return this.#published !== before;
  }

  /** Compares the clock with those of `peers` until this node leaves. */
  watchClock(peers: () => readonly string[]): void {
    const agent = this.#agent;
    const { ask } = askerOf((name, payload, options) => agent.query(name, payload, options));
    let warning: string | undefined;
    const check = async () => {
      warning = await checkClock(ask, peers(), warning);
      this.set('clock', warning);
    };
    const options = { wait: clockCheckMs, waitsFirst: true, signal: agent.leaving };
    void agent.supervise('comparing clocks', check, options);
  }

  #tagsWarning(): string | undefined {
    const { local, config, tagLoss } = this.#agent;
    // This is the longest value, and a byte for the marker that follows the tags.
    const unfit = { [unfitTag]: `${'flapping' satisfies Unfitness} ` };
    const isFull = tagsProblem({ ...local.tags, ...unfit }, config.protocol) !== undefined;
    if (tagLoss === undefined && !(isFull && this.#sources.plugins().length > 0)) return undefined;
    const effect = tagLoss ?? 'other nodes would not notice if its agent hangs';
    return `its tags are full, so ${effect} (use fewer or shorter tags)`;
  }
}

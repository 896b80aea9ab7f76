import {
  type Check,
  type HandlerContext,
  onlyTserf,
  type Result,
  readJson,
  resultOf,
  runCheck,
  servicesQuery,
  targetShape,
  z,
} from '@tserf/agent/plugin';
import type { QueryEvent } from '@tserf/core';
import { refusalFor } from './allowed-addresses.js';

/** A check for another member takes no longer. */
const longestMs = 30_000;

/** A check that another member wants. It has no `command`: a member must not make others run anything. Without an address, it asks who can help. */
const requestSchema = z.strictObject({ ...targetShape, timeout: z.number().min(1).max(longestMs) });

const resultSchema = z.object({ problem: z.string().max(1_000).optional() });

/** What this node does for others. Members that get no answer ask another one. */
const limits = { running: 20, perSecond: 20 };

/** In a cluster with too few helpers, the next search begins after this time, or when members have joined or left. */
const searchMs = 60_000;

/** How long an answer may travel. */
const travelMs = 2_000;

/** Checks services from other members, and for them. */
export class OutsideChecks {
  readonly #context: HandlerContext;
  /** Members that have the plugin, in random order. The first ones are asked. */
  #helpers: string[] = [];
  /** The last search: when it was, and how many members were alive. */
  #searched = { atMs: Number.NEGATIVE_INFINITY, members: 0 };
  #running = 0;
  /** When the last checks for others began. */
  readonly #starts: number[] = [];

  constructor(context: HandlerContext) {
    this.#context = context;
  }

  /**
   * Has other members check a service. It fails only if all of them agree. Undefined if one of them does not answer: then the next check
   * asks another one.
   */
  async check(
    { http, tcp, headers, timeout, from = 1 }: Check,
    signal: AbortSignal,
  ): Promise<Result | undefined> {
    const request = { http, tcp, headers, timeout: Math.min(timeout, longestMs) };
    if (this.#helpers.length < from) await this.#search(signal);
    const asked = this.#helpers.slice(0, from);
    const results = await this.#ask(request, asked, signal);
    this.#helpers = this.#helpers.filter((name) => !asked.includes(name) || results.has(name));
    const problems = [...results.values()].map(({ problem }) => problem);
    if (problems.includes(undefined)) return {};
    if (asked.length === 0 || results.size < asked.length) return undefined;
    return { problem: `${problems[0]} (seen from ${asked.join(', ')})` };
  }

  /** Checks for another member. The answer follows later, because other queries must not wait for it. */
  answer(query: QueryEvent, networks: readonly string[]): void {
    const request = readJson(requestSchema, query.text);
    const nowMs = performance.now();
    while ((this.#starts[0] ?? nowMs) < nowMs - 1_000) this.#starts.shift();
    const isBusy = this.#running >= limits.running || this.#starts.length >= limits.perSecond;
    if (request === undefined || isBusy) return;
    this.#starts.push(nowMs);
    this.#running += 1;
    const { self, signal } = this.#context;
    void resultOf(runCheck(request, { signal, refusal: refusalFor(self.address, networks) }))
      .then((result) => query.respond(JSON.stringify(result)))
      .catch(() => undefined)
      .finally(() => {
        this.#running -= 1;
      });
  }

  async #search(signal: AbortSignal): Promise<void> {
    const atMs = performance.now();
    const members = this.#context.members().filter(({ status }) => status === 'alive').length;
    if (atMs - this.#searched.atMs < searchMs && members === this.#searched.members) return;
    this.#searched = { atMs, members };
    const found = await this.#ask({ timeout: travelMs }, undefined, signal);
    found.delete(this.#context.self.name);
    const ranked = [...found.keys()].map((name) => ({ name, rank: Math.random() }));
    this.#helpers = ranked.sort((one, other) => one.rank - other.rank).map(({ name }) => name);
  }

  /** Asks these members, or all. */
  async #ask(
    request: z.input<typeof requestSchema>,
    names: readonly string[] | undefined,
    signal: AbortSignal,
  ): Promise<Map<string, Result>> {
    const results = new Map<string, Result>();
    if (names?.length === 0) return results;
    const timeoutMs = request.timeout + travelMs;
    const receivers = names === undefined ? {} : { filterNodes: names, isDirect: true };
    const options = { ...receivers, filterTags: onlyTserf, timeoutMs, signal };
    const query = await this.#context.query(servicesQuery, JSON.stringify(request), options);
    for await (const { from, text } of query.responses()) {
      const result = readJson(resultSchema, text);
      if (result !== undefined && names?.includes(from) !== false) results.set(from, result);
    }
    return results;
  }
}

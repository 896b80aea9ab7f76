import type { HandlerContext, HandlerFunctions } from '@tserf/agent/plugin';
import { errorText, pause } from '@tserf/core/internal';
import { problemText } from '../../shared/problem-text.js';
import type { Options, UpdateOptions } from '../options.js';
import { recordsOf, type ZoneRecord, zoneOf } from '../records.js';
import { DnsConnection } from './connection.js';
import { groupOf, type UpdateReport, ZoneUpdater } from './zone-updater.js';

/** Changes within this time are sent together. */
const batchMs = 500;
/** The time between two updates, however often members change. */
const pauseMs = 5_000;
/** After an error: doubled each time. */
const firstRetryMs = 1_000;
const longestRetryMs = 60_000;
/** How often all records are compared with the server. */
const refreshMs = 600_000;

/** Keeps the zones of a DNS server up to date until the handler is stopped. */
export class Updates implements HandlerFunctions {
  readonly #context: HandlerContext<Options>;
  readonly #options: UpdateOptions;
  readonly #zones: readonly ZoneUpdater[];
  /** Aborted when members change, and at the end. */
  #change = new AbortController();
  #refreshAtMs: number;
  #cleansUp = false;

  constructor(context: HandlerContext<Options>, update: UpdateOptions) {
    const { zone, reverse_zones, ttl } = context.options;
    this.#context = context;
    this.#options = update;
    this.#zones = [zone, ...reverse_zones].map(
      (name) => new ZoneUpdater({ ...update, zone: name, ttl }),
    );
    // Until then, this agent may not know all members.
    this.#refreshAtMs = performance.now() + update.cleanup_after * 1_000;
    context.signal.addEventListener('abort', () => this.#change.abort());
    void this.#run(context.signal);
  }

  onMembers(): void {
    this.#change.abort();
  }

  async #run(ending: AbortSignal): Promise<void> {
    let retryMs = firstRetryMs;
    while (!ending.aborted) {
      this.#change = new AbortController();
      if (performance.now() >= this.#refreshAtMs) this.#refresh();
      if (await this.#updateAll()) {
        retryMs = firstRetryMs;
        await pause(pauseMs, ending);
        await pause(this.#refreshAtMs - performance.now(), this.#change.signal);
        await pause(batchMs, ending);
      } else {
        await pause(retryMs, ending);
        retryMs = Math.min(retryMs * 2, longestRetryMs);
      }
    }
  }

  #refresh(): void {
    for (const zone of this.#zones) zone.forget();
    this.#cleansUp = true;
    this.#refreshAtMs = performance.now() + refreshMs;
  }

  /** Returns false if a zone could not be updated. The others are updated nevertheless. */
  async #updateAll(): Promise<boolean> {
    const { options, members, log } = this.#context;
    const { records, problems } = recordsOf(members(), options);
    const zones = this.#zones.map(({ zone }) => zone);
    const notes = [...problems];
    /** The zones that could not be updated, by the reason. */
    const errors = new Map<string, string[]>();
    for (const updater of this.#zones) {
      const { zone } = updater;
      const wanted = records.filter(({ name }) => zoneOf(name, zones) === zone);
      try {
        const { added, deleted, foreign, omitted } = await this.#update(updater, wanted);
        if (added + deleted > 0) log.info(`records in ${zone}: ${added} added, ${deleted} deleted`);
        for (const name of foreign)
          notes.push(`'${name}' is left alone: it has records that somebody else has written`);
        for (const group of new Set(omitted.map(groupOf)))
          notes.push(`not all records fit into '${group}' (update.max_records)`);
      } catch (error) {
        if (this.#context.signal.aborted) return false;
        const reason = errorText(error);
        errors.set(reason, [...(errors.get(reason) ?? []), zone]);
      }
    }
    const failures = [...errors].map(
      ([reason, failed]) => `cannot update ${failed.join(' and ')}: ${reason}`,
    );
    this.#context.problem(problemText([...failures, ...notes]));
    return errors.size === 0;
  }

  async #update(updater: ZoneUpdater, records: readonly ZoneRecord[]): Promise<UpdateReport> {
    const { signal } = this.#context;
    const connection = new DnsConnection(this.#options);
    const close = () => connection.close();
    signal.addEventListener('abort', close);
    try {
      return await updater.update(connection, records, { cleansUp: this.#cleansUp });
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
  }
}

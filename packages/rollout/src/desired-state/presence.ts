import { readJson, reasonOf, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import type { Period } from './expiry.js';

/** Interval between writes. */
const heartbeatMs = 60_000;

/**
 * How far into the future each write claims presence. This extends past the next heartbeat, so that
 * a crash cannot leave time during which the node was running unrecorded.
 */
const claimedMs = heartbeatMs + 10_000;

/**
 * Maximum number of periods to store. Beyond that, the oldest two are merged, and the gap between
 * them counts as time when the node was present.
 */
const periodsLimit = 100;

const savedName = 'presence';

const periodsSchema = z.array(z.object({ fromMs: z.number(), toMs: z.number() }));

/** A durable record of when the plugin was running on this node, according to the local clock. */
export class Presence {
  readonly #host: RolloutHost;
  #periods: readonly Period[];

  constructor(host: RolloutHost) {
    this.#host = host;
    this.#periods = readJson(periodsSchema, host.saved.get(savedName) ?? '[]') ?? [];
  }

  /** The recorded periods, oldest first. */
  get periods(): readonly Period[] {
    return this.#periods;
  }

  /** Records heartbeats forever. Never resolves. */
  async run(): Promise<void> {
    for (;;) await Promise.all([this.#record(claimedMs), this.#host.pause(heartbeatMs)]);
  }

  /** Records the exact end of the current period. */
  stop(): Promise<void> {
    return this.#record(0);
  }

  async #record(aheadMs: number): Promise<void> {
    const host = this.#host;
    this.#periods = extended(this.#periods, host.clockMs(), aheadMs);
    await host
      .write(savedName, JSON.stringify(this.#periods))
      .catch((error) => host.log.debug(`cannot record this node's presence: ${reasonOf(error)}`));
  }
}

/** Extends the current period, or starts a new one after a restart, a suspend or a clock jump. */
function extended(periods: readonly Period[], nowMs: number, aheadMs: number): readonly Period[] {
  const toMs = nowMs + aheadMs;
  const last = periods.at(-1);
  if (last !== undefined && last.fromMs <= nowMs && nowMs <= last.toMs)
    return [...periods.slice(0, -1), { fromMs: last.fromMs, toMs }];
  const all = [...periods, { fromMs: nowMs, toMs }];
  const [first, second, ...rest] = all;
  if (all.length <= periodsLimit || first === undefined || second === undefined) return all;
  const fromMs = Math.min(first.fromMs, second.fromMs);
  return [{ fromMs, toMs: Math.max(first.toMs, second.toMs) }, ...rest];
}

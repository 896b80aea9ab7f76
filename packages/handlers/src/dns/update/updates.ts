import { errorText, pause, problemText } from '@tserf/agent/experimental';
import type { HandlerContext, HandlerFunctions } from '@tserf/agent/plugin';
import { RoutingWatch } from '../../shared/pool/drain.js';
import type { Options, UpdateOptions } from '../options.js';
import { recordsOf, zoneOf } from '../records.js';
import { DnsConnection } from './connection.js';
import { groupOf, ZoneUpdater } from './zone-updater.js';

/** Changes within this window are batched. */
const batchMs = 500;
/**
 * The minimum time between updates, however often membership changes. A change to a `drain` tag
 * skips this delay.
 */
const pauseMs = 5_000;
/** How often all records are reconciled with the server. */
const refreshMs = 600_000;
/** How long that is put off while this node has not found its cluster. */
const joinCheckMs = 30_000;

/** Keeps the zones of a DNS server up to date until the handler is stopped. */
export function startUpdates(
  context: HandlerContext<Options>,
  update: UpdateOptions,
): HandlerFunctions {
  const { options, members, signal, log } = context;
  const zones = [options.zone, ...options.reverse_zones];
  const updaters = zones.map(
    (zone) => new ZoneUpdater({ ...update, zone, ttl: options.ttl / 1_000 }),
  );
  /** Aborted when membership changes, or when the handler stops. */
  let change = new AbortController();
  /** Aborted when a `drain` tag changes, or when the handler stops. */
  let drainChange = new AbortController();
  const drains = new RoutingWatch();
  signal.addEventListener('abort', () => {
    change.abort();
    drainChange.abort();
  });
  // Delay the first cleanup, because this agent may not know all members yet.
  let refreshAtMs = performance.now() + update.cleanup_after;
  void context.supervise('updating the zones', round, { wait });
  return {
    onMembers() {
      change.abort();
      if (drains.hasChanged(members())) drainChange.abort();
    },
  };

  async function round(): Promise<'retry' | undefined> {
    change = new AbortController();
    drainChange = new AbortController();
    if (performance.now() >= refreshAtMs) {
      // A node that has not found its cluster would delete the records of all other members.
      const hasJoined = await context.hasJoined();
      if (hasJoined) for (const updater of updaters) updater.refresh();
      refreshAtMs = performance.now() + (hasJoined ? refreshMs : joinCheckMs);
    }
    return (await updateAll()) ? undefined : 'retry';
  }

  async function wait(): Promise<void> {
    await pause(pauseMs, drainChange.signal);
    await pause(refreshAtMs - performance.now(), change.signal);
    await pause(batchMs, signal);
  }

  /** Returns false if any zone could not be updated. The other zones are still updated. */
  async function updateAll(): Promise<boolean> {
    const { records, problems } = recordsOf(members(), options);
    const notes = [...problems];
    /** The zones that could not be updated, keyed by reason. */
    const errors = new Map<string, string[]>();
    for (const updater of updaters) {
      const { zone } = updater;
      const desired = records.filter(({ name }) => zoneOf(name, zones) === zone);
      const connection = new DnsConnection(update, signal);
      try {
        const { added, deleted, foreign, omitted } = await updater.update(connection, desired);
        if (added + deleted > 0) log.info(`records in ${zone}: ${added} added, ${deleted} deleted`);
        for (const name of foreign)
          notes.push(`'${name}' was skipped: it has records that this cluster did not write`);
        for (const group of new Set(omitted.map(groupOf)))
          notes.push(
            `some records for '${group}' were omitted (the limit is set by update.max_records)`,
          );
      } catch (error) {
        if (signal.aborted) return false;
        const reason = errorText(error);
        errors.set(reason, [...(errors.get(reason) ?? []), zone]);
      } finally {
        connection.close();
      }
    }
    const failures = [...errors].map(
      ([reason, failed]) => `cannot update ${failed.join(' and ')}: ${reason}`,
    );
    context.problem(problemText([...failures, ...notes]));
    return errors.size === 0;
  }
}

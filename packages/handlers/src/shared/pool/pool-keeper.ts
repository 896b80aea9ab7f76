import { isDeepStrictEqual } from 'node:util';
import {
  after,
  alignedDelayMs,
  byCodePoint,
  memberSelector,
  type PoolReading,
  type PoolServer,
  type PoolSite,
  plural,
  problemText,
  type ReadOccasion,
  type Timer,
  withSignal,
} from '@tserf/agent/experimental';
import type { HandlerContext } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { BackEndTable } from './back-end-table.js';
import { addressOf, type BackEnd, type BackEndOptions } from './back-ends.js';
import { RoutingWatch } from './drain.js';
import { needsInventory, poolMembers, stoppedMembers } from './pool-members.js';
import {
  enabledAddresses,
  ownersOf,
  type PoolContents,
  poolServers,
  serviceBehind,
  serviceProblem,
} from './pool-report.js';
import { Reachability } from './reachability.js';
import { TemporaryDrains } from './temporary-drains.js';

/** A service or file that receives a pool's servers. */
export interface PoolTarget {
  /** The name used in the log, such as `haproxy`. */
  readonly name: string;
  /**
   * How often to call `apply` when nothing has changed, to correct outside changes and retry
   * failures. A whole number of seconds.
   */
  readonly intervalMs: number;
  /** Whether a stop of the service also removes the last servers. */
  readonly canBeEmpty?: boolean;
  /**
   * Updates the target to use these servers. Without `canBeEmpty`, the list is never empty. Resolves
   * to true if anything changed. On failure, rejects with a message for the operator, and must not
   * leave the target in a worse state than before.
   */
  apply(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<boolean>;
  /**
   * Whether repeating the last `apply` would find nothing new, as far as a cheap check can tell. It
   * is then repeated only every `settledMs`.
   */
  isSettled?(): Promise<boolean>;
  /** The servers that it has now, which may be from before the agent started. */
  listed?(signal: AbortSignal): Promise<readonly BackEnd[]>;
  /** Finds out what a load balancer does with its servers. Rejects if it cannot tell. */
  read?(signal: AbortSignal, occasion: ReadOccasion): Promise<PoolContents>;
  /** Returns the addresses at which visitors reach the pool. */
  sites?(): readonly PoolSite[];
  /** Puts removed servers back, provided that the balancer checks them before it uses them. */
  restore?(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<void>;
}

/** See `poolMembers` and `stoppedMembers`. */
interface Membership {
  readonly members: readonly SerfMember[];
  readonly stopped: ReadonlySet<string>;
}

const settledMs = 10_000;

/** The debounce delay for changes. */
const quietMs = 300;

/** Caps the debounce, so that changes are still applied under constant churn. */
const maxWaitMs = 3_000;

/**
 * How long to wait for a newly started agent to join the cluster. Until it joins, its member list
 * contains only itself.
 */
const joinMs = 3_000;

/** How long putting servers back may delay the agent's shutdown. */
const restoreLimitMs = 2_000;

/** Maximum number of names in a log line. */
const namesLimit = 10;

/** Keeps a plugin's targets in sync with the cluster's members. Return the result from `setup`. */
export async function keepPool(
  context: HandlerContext<BackEndOptions>,
  targets: readonly PoolTarget[],
): Promise<{ onMembers(): void; stop(): Promise<void> }> {
  const isSelected = await memberSelector(context.options.select ?? {});
  const selected = () => context.members().filter(isSelected);
  const problemsByTarget = new Map<PoolTarget, readonly string[]>();
  const keepers = targets.map((target) =>
    keepTarget(context, target, selected, (problems) => {
      problemsByTarget.set(target, problems);
      context.problem(problemText([...new Set([...problemsByTarget.values()].flat())]));
    }),
  );
  const drains = new RoutingWatch();
  return {
    onMembers() {
      const isUrgent = drains.hasChanged(selected());
      for (const { changed } of keepers) changed(isUrgent);
    },
    async stop() {
      await Promise.all(keepers.map(({ stop }) => stop()));
    },
  };
}

/** Updates one target, and tells the agent what it does with the servers. */
function keepTarget(
  context: HandlerContext<BackEndOptions>,
  target: PoolTarget,
  selected: () => readonly SerfMember[],
  report: (problems: readonly string[]) => void,
) {
  const { options, signal, log } = context;
  const table = new BackEndTable(options, target);
  const temporary = new TemporaryDrains(context);
  const absentServers = new Reachability();
  /** Undefined until the first update has finished. */
  let lastUpdate: { readonly backEnds: readonly BackEnd[]; readonly failure?: string } | undefined;

  /** The members that the last update began with. */
  let lastNames: string | undefined;
  /** The servers that the last update began with. */
  let lastGiven: readonly BackEnd[] = [];
  let owners: ReadonlyMap<string, string> = new Map();
  /** Set after an update without problems. */
  let settled: { readonly selected: readonly SerfMember[]; readonly atMs: number } | undefined;

  async function isSettled(): Promise<boolean> {
    if (settled === undefined || performance.now() - settled.atMs >= settledMs) return false;
    // If the check fails, so will the update, which reports it.
    if (!(await target.isSettled?.().catch(() => false))) return false;
    return isDeepStrictEqual(selected(), settled.selected);
  }

  async function currentMembers(): Promise<Membership> {
    const inventory = needsInventory(selected(), options) ? await context.inventory() : [];
    const members = poolMembers(selected(), options, inventory);
    return { members, stopped: stoppedMembers(members, options, inventory) };
  }

  async function nextPool({ members, stopped }: Membership) {
    const pool = table.update(members, performance.now(), stopped);
    if (pool.backEnds.length > 0 || table.isEmptied) return pool;
    if (members.length === 0 || options.port !== undefined) return pool;
    // A failure to read the balancer shows in the pool's own report.
    const contents = await target.read?.(signal, 'requested').catch(() => undefined);
    if (contents?.state !== 'up') return pool;
    table.inherit(enabledAddresses(contents), members);
    return table.update(members, performance.now(), stopped);
  }

  /**
   * A node that has not found its cluster knows nothing about the servers on other machines, so it
   * leaves them as they are.
   */
  async function withUnknownServers(own: readonly BackEnd[]): Promise<readonly BackEnd[]> {
    if (await context.hasJoined()) return own;
    const ownHosts = new Set(['127.0.0.1', context.self.address, ...own.map(({ host }) => host)]);
    const listed = (await target.listed?.(signal)) ?? [];
    const others = listed.filter(({ host }) => !ownHosts.has(host));
    return [...own, ...others].sort((one, other) => byCodePoint(one.name, other.name));
  }

  async function update(isPeriodic: boolean): Promise<void> {
    if (isPeriodic && (await isSettled())) return;
    settled = undefined;
    const start = { selected: selected(), atMs: performance.now() };
    const membership = await currentMembers();
    const { members } = membership;
    lastNames = namesOf(membership);
    const { backEnds, problems } = await nextPool(membership);
    lastGiven = backEnds;
    try {
      if (target.restore !== undefined) await temporary.update(members, backEnds);
      if (backEnds.length > 0 || table.isEmptied) {
        const all = await withUnknownServers(backEnds);
        if (await target.apply(all, signal)) log.info(`${target.name}: ${describeServers(all)}`);
      }
      lastUpdate = { backEnds };
    } catch (error) {
      if (signal.aborted) return;
      lastUpdate = { backEnds, failure: withoutTimestamps((error as Error).message) };
      problems.unshift(`${target.name}: ${lastUpdate.failure}`);
    }
    const problem = target.read && serviceProblem(options, members, await context.inventory());
    if (problem !== undefined) problems.push(problem);
    report(problems);
    if (problems.length === 0) settled = start;
  }

  async function read(limit: AbortSignal, occasion: ReadOccasion): Promise<PoolReading> {
    const membership = await currentMembers();
    const { members } = membership;
    // No event announces a change of the inventory.
    if (options.service && lastUpdate && namesOf(membership) !== lastNames) updates.changed(false);
    if (target.read === undefined) return { state: 'up', servers: fileServers(members, lastGiven) };
    const service = options.service ?? serviceBehind(options, members, await context.inventory());
    // The first reading must not wait for the balancer. After a timeout, it would name no service.
    if (lastUpdate === undefined)
      return { service, state: 'unknown', reason: 'its plugin is starting' };
    try {
      const given = lastGiven;
      const contents = await target.read(limit, occasion);
      if (contents.state === 'down') return { service, ...contents };
      owners = ownersOf(contents, [...lastUpdate.backEnds, ...given, ...lastGiven], owners);
      const facts = {
        options,
        members,
        wanted: lastUpdate.backEnds,
        temporary: temporary.backEnds,
        given,
        owners,
        failure: lastUpdate.failure,
      };
      const servers = await withoutDead(poolServers(contents, facts), members);
      return { service, state: 'up', servers };
    } catch (error) {
      return { service, state: 'unknown', reason: lastUpdate?.failure ?? (error as Error).message };
    }
  }

  /** A pool keeps its last servers. Without their agents, only a connection tells if they are dead. */
  async function withoutDead(servers: readonly PoolServer[], members: readonly SerfMember[]) {
    const absent = new Set(members.flatMap(({ name, status }) => (status === 'alive' ? [] : name)));
    const isKept = ({ node, state }: PoolServer) => state === 'used' && absent.has(node);
    await absentServers.check(
      servers.filter(isKept).flatMap(({ address }) => address ?? []),
      signal,
    );
    return servers.map((server): PoolServer => {
      const reason =
        isKept(server) && server.address && absentServers.problemOf(addressOf(server.address));
      return reason ? { ...server, state: 'rejected', reason } : server;
    });
  }

  const updates = schedule(context, target, update);
  context.services.watchPool(target.name, async (limit, occasion) => ({
    ...(await read(limit, occasion)),
    ...(target.sites && { sites: target.sites() }),
  }));
  return {
    changed: updates.changed,
    async stop() {
      await updates.stop();
      const { backEnds } = temporary;
      if (backEnds.length > 0)
        await withSignal([], restoreLimitMs, async (limit) => target.restore?.(backEnds, limit));
    },
  };
}

/**
 * Nobody knows when the readers of a file stop using an address. Drains therefore take their full
 * time, and the ports count as fixed.
 */
function fileServers(members: readonly SerfMember[], backEnds: readonly BackEnd[]): PoolServer[] {
  const addresses = new Map(backEnds.map(({ name, host, port }) => [name, { host, port }]));
  return members.map(({ name }) => ({ node: name, state: 'used', address: addresses.get(name) }));
}

/** Runs `work` after membership changes, and otherwise every `intervalMs`. Runs never overlap. */
function schedule(
  context: HandlerContext,
  { name, intervalMs }: PoolTarget,
  work: (isPeriodic: boolean) => Promise<void>,
) {
  let hasStarted = false;
  let timer: Timer | undefined;
  let firstChangeMs: number | undefined;
  let isUrgent = false;
  /** Starts the next run. Undefined unless the loop is waiting for one. */
  let wake: (() => void) | undefined;

  const runAfter = (delayMs: number) => {
    timer?.cancel();
    timer = after(delayMs, () => wake?.());
  };
  const wait = () =>
    new Promise<void>((resolve) => {
      wake = resolve;
      if (!hasStarted) runAfter(joinMs);
      else if (firstChangeMs === undefined) runAfter(alignedDelayMs(intervalMs));
      else runAfter(isUrgent ? 0 : quietMs);
    });
  const run = () => {
    const isPeriodic = firstChangeMs === undefined;
    wake = undefined;
    hasStarted = true;
    firstChangeMs = undefined;
    isUrgent = false;
    return work(isPeriodic);
  };
  const running = context.supervise(`updating ${name}`, run, { wait, waitsFirst: true });

  /** Signals a membership change. An urgent change skips the debounce. */
  const changed = (isUrgentChange: boolean) => {
    if (!hasStarted && context.members().length < 2) return;
    const nowMs = performance.now();
    firstChangeMs ??= nowMs;
    isUrgent ||= isUrgentChange && hasStarted;
    if (wake === undefined) return;
    runAfter(isUrgent ? 0 : Math.min(quietMs, firstChangeMs + maxWaitMs - nowMs));
  };
  /** Resolves once `work` has finished. The context's signal must already be aborted. */
  const stop = async () => {
    timer?.cancel();
    wake?.();
    await running;
  };

  changed(false);
  return { changed, stop };
}

/**
 * Strips timestamps and nginx process IDs, as in `2026/12/18 16:58:44 [emerg] 27183#27183: …`. They
 * differ on every attempt, so the same problem would be logged repeatedly.
 */
function withoutTimestamps(text: string): string {
  return text.replace(/\d{4}[/-]\d\d[/-]\d\d[ T]\d\d:\d\d:\d\d(\.\d+)? ?|\d+#\d+: /g, '');
}

function namesOf({ members, stopped }: Membership): string {
  return JSON.stringify([members.map(({ name }) => name), [...stopped]]);
}

/** Formats a list of servers as `2 servers (web-1, web-2)`. */
function describeServers(backEnds: readonly BackEnd[]): string {
  if (backEnds.length === 0) return 'no servers, because the service is stopped';
  const names = backEnds.slice(0, namesLimit).map(({ name }) => name);
  if (backEnds.length > namesLimit) names.push('…');
  return `${plural(backEnds.length, 'server')} (${names.join(', ')})`;
}

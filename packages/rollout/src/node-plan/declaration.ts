// What a node tells its agent about a resource's services. The `drain` tag is derived from that, and
// never set directly. See docs/internals/protocol/rollouts.md, "Availability".

import type { ServiceDeclaration, ServiceStop } from '@tserf/agent/experimental';
import type { ManagedService } from '../host/host.js';
import { stopsEndedMs } from '../protocol/precedence.js';
import type { ResourceHealth } from '../resource/resource.js';
import { hasTraffic } from '../switching/change-machine.js';
import { activityOf, type Facts, isEmptying, openAdmission } from './facts.js';

/** What the resource says about its services. A function is called only if its answer matters. */
export interface ServiceFacts {
  readonly name: string | undefined;
  /** Whether a change takes the service out of rotation. */
  drains(): boolean;
  port(): number | undefined;
  /** Undefined if there is no check, or `isChecked` is false. */
  readonly health: ResourceHealth | undefined;
  companions(): ReadonlyMap<string, ResourceHealth>;
  /** How long the running change has kept a service down. */
  downtimeOf(service: string): ServiceDeclaration['downtime'];
}

/**
 * Why a resource keeps visitors away from its service. standby.ts adds the reasons that concern the
 * service as a whole.
 *
 * - `empty`: it has no release, or is stopped.
 * - `switching`: a change is replacing what serves.
 * - `unhealthy`: a rollback has failed, and the service has neither recovered nor been marked down.
 */
export type DrainReason = 'empty' | 'switching' | 'unhealthy';

export interface Declaration {
  readonly service: ManagedService | undefined;
  readonly drain: DrainReason | undefined;
  /** They get no requests, so they are never drained. */
  readonly companions: readonly ManagedService[];
}

export function declarationOf(facts: Facts, given: ServiceFacts): Declaration {
  const companions = companionsOf(facts, given);
  const { name, health } = given;
  if (name === undefined) return { service: undefined, drain: undefined, companions };
  const { isEmpty } = facts.observed;
  const port = isEmpty ? undefined : given.port();
  const drain = drainReasonOf(facts, given);
  const stop = declaredStopOf(facts);
  // Only a release sets the service's version. Files that it merely reads have their own.
  const hasVersion = facts.canBeEmpty && (!isEmpty || stop !== undefined || isStarting(facts));
  const service = {
    name,
    condition: conditionOf(facts),
    downtime: given.downtimeOf(name),
    isDrained: drain !== undefined,
    isExpected: (isEmpty || stop !== undefined) && facts.specs.versions.length > 0,
    isBuilding: isBuilding(facts),
    isStarting: isStarting(facts),
    stop,
    isStopping: stop !== undefined && !isEmpty,
    startedMs: startedMsOf(facts),
    version: hasVersion ? visitedVersionOf(facts) : undefined,
    port: mayHaveLeft(facts, port) ? undefined : port,
    checks: health?.watch === undefined ? [] : [health],
  };
  return { service, drain, companions };
}

/**
 * Whether there is something to check. A service is checked no matter who installed it, because it
 * would otherwise count as serving when it is dead.
 */
export function isChecked(
  facts: Facts,
  around: {
    readonly hasService: boolean;
    /** Whether another resource of the service is empty, so that no check can pass. */
    readonly awaitsRelease: boolean;
    /** Whether the configuration names the resource, which may then have been adopted. */
    isListed(): boolean;
    readonly isJournalUnreadable: boolean;
  },
): boolean {
  if (facts.observed.isEmpty || isEmptying(facts) || around.awaitsRelease) return false;
  if (facts.journal.actual !== undefined || around.isJournalUnreadable) return true;
  // The check of a file that has never existed says nothing about its service.
  return around.hasService && (around.isListed() || facts.specs.forgetting !== undefined);
}

/** Whether the node has nothing to serve, and is installing a version. */
export function isBuilding(facts: Facts): boolean {
  const { observed, task, journal, specs } = facts;
  const isGoingBack = journal.pending?.course.direction === 'back';
  return observed.isEmpty && task?.spec !== undefined && !isGoingBack && specs.stop === undefined;
}

/**
 * Merges the contributions of resources that share a service. If several resources have the same
 * `watch` settings object, only one of their checks is kept.
 */
export function mergeServices(parts: readonly ManagedService[]): ManagedService[] {
  const byName = new Map<string, ManagedService>();
  for (const part of parts) {
    const known = byName.get(part.name) ?? part;
    const conditions = [known.condition, part.condition];
    const isNew = ({ watch }: ResourceHealth) => !known.checks.some((each) => each.watch === watch);
    byName.set(part.name, {
      name: part.name,
      condition:
        (['changing', 'empty'] as const).find((each) => conditions.includes(each)) ?? 'ready',
      isDrained: known.isDrained || part.isDrained,
      isExpected: known.isExpected || part.isExpected,
      stop: known.stop ?? part.stop,
      isStopping: known.isStopping || part.isStopping,
      startedMs: known.startedMs ?? part.startedMs,
      isBuilding: known.isBuilding || part.isBuilding,
      isStarting: known.isStarting || part.isStarting,
      version: known.version ?? part.version,
      downtime: known.downtime ?? part.downtime,
      port: known.port ?? part.port,
      checks: [...known.checks, ...part.checks.filter(isNew)],
    });
  }
  return [...byName.values()];
}

function drainReasonOf(facts: Facts, { drains, health }: ServiceFacts): DrainReason | undefined {
  if (facts.observed.isEmpty) return 'empty';
  if (activityOf(facts) === 'switching' && drains()) return 'switching';
  return facts.isUnhealthy && health !== undefined ? 'unhealthy' : undefined;
}

/** Whether the running change began with a stopped service. */
function isStarting(facts: Facts): boolean {
  const { journal, specs, observed } = facts;
  const wasStopped = journal.wasStopped || (specs.stop !== undefined && observed.isEmpty);
  return wasStopped && conditionOf(facts) === 'changing';
}

function conditionOf(facts: Facts): ManagedService['condition'] {
  if (isOutOfUse(facts)) return 'empty';
  return activityOf(facts) === 'idle' ? 'ready' : 'changing';
}

/** Whether the service has nothing to serve, or is about to have nothing. */
function isOutOfUse(facts: Facts): boolean {
  return activityOf(facts) === 'idle' ? facts.observed.isEmpty : isEmptying(facts);
}

function companionsOf(facts: Facts, given: ServiceFacts): ManagedService[] {
  const stop = declaredStopOf(facts);
  if ((stop ?? given.health) === undefined) return [];
  const isStopping = !facts.observed.isEmpty;
  return [...given.companions()].map(([name, health]) => ({
    name,
    isDrained: false,
    downtime: given.downtimeOf(name),
    version: facts.journal.actual?.version,
    startedMs: startedMsOf(facts),
    ...(stop === undefined
      ? { condition: conditionOf(facts), checks: [health] }
      : { condition: 'empty', isExpected: true, stop, isStopping, checks: [] }),
  }));
}

/** A stop is announced only while it is in effect, or about to be. */
function declaredStopOf(facts: Facts): ServiceStop | undefined {
  const { stop } = facts.observed;
  if (stop === undefined || facts.specs.stop === undefined || !isOutOfUse(facts)) return undefined;
  return { by: stop.by, atMs: stop.atMs };
}

/** See `ServiceDeclaration.startedMs`. A start counts from its admission, unless it fails. */
function startedMsOf(facts: Facts): number | undefined {
  const admitted = openAdmission(facts)?.spec;
  return stopsEndedMs(admitted === undefined ? facts.specs.all : [...facts.specs.all, admitted]);
}

/** A change gives its version the visitors before it counts as installed. */
function visitedVersionOf({ journal: { actual, pending } }: Facts): string | undefined {
  return (pending && hasTraffic(pending) ? pending.spec : actual)?.version;
}

/** After a switch back that could not be recorded, nothing may listen on the recorded port. */
function mayHaveLeft({ journal }: Facts, port: number | undefined): boolean {
  const { isOutdated, pending } = journal;
  if (!isOutdated || pending?.mode !== 'overlap') return false;
  return pending.course.direction === 'back' && port === pending.ports.from;
}

// Which nodes a stop applies to, as far as the inventory can tell. The status and the pools share this
// rule. See docs/internals/protocol/pools.md, "Stopped services".

import type { LocalService, ServiceStop } from '../health/service-report.js';

/** Returns the newest stop that these instances of one service declare. */
export function newestStop(
  instances: readonly Pick<LocalService, 'stop'>[],
): ServiceStop | undefined {
  return instances.flatMap(({ stop }) => stop ?? []).sort((one, other) => other.atMs - one.atMs)[0];
}

/** Whether no start has reached an instance since a stop. Its node may not have heard of either. */
export function isUnderStop(
  instance: Pick<LocalService, 'startedMs'> | undefined,
  stop: ServiceStop | undefined,
): boolean {
  return stop !== undefined && (instance?.startedMs ?? Number.NEGATIVE_INFINITY) < stop.atMs;
}

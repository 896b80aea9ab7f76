import type { Timeline } from '../timeline.ts';
import { lateSwitches, lostRequests, slowFailovers, slowReturns } from './harm.ts';
import { brokenStops, untrustedVersions } from './permission.ts';
import { needlessFailures, untrueResults } from './results.ts';
import { falseAlarms, unreportedOutages } from './status.ts';

const checks = {
  'Untrue result': untrueResults,
  'Needless failure': needlessFailures,
  'Unreported outage': unreportedOutages,
  'False alarm': falseAlarms,
  'Lost requests': lostRequests,
  'Slow return': slowReturns,
  'Slow failover': slowFailovers,
  'Late switch': lateSwitches,
  'Broken stop': brokenStops,
  'Untrusted version': untrustedVersions,
};

export function violationsOf(timeline: Timeline): string[] {
  return Object.entries(checks).flatMap(([title, check]) =>
    check(timeline).map((text) => `${title}: ${text}`),
  );
}

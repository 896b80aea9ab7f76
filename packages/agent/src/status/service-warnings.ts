import { shortList } from '@tserf/core/internal';
import { balancerWarning, type PlacedPool } from './pool-verdicts.js';
import type { ServiceInstance, ServiceSummary } from './protocol.js';
import { siteWarning } from './site-verdicts.js';

/** One service across its nodes. */
export interface ServiceView {
  readonly pools: readonly PlacedPool[];
  /** Worst first. */
  readonly instances: readonly ServiceInstance[];
}

/** Returns a message that reads well after `SERVICE: `, or undefined if nothing is wrong. */
type Rule = (service: ServiceView) => string | undefined;

/** By the name of the warning. */
const rules: Readonly<Record<string, Rule>> = {
  balancer: ({ pools }) => balancerWarning(pools),
  health: unknownHealth,
  site: ({ pools }) => siteWarning(pools),
};

/** Finds what is wrong with a service that none of its nodes can report by itself. */
export function serviceWarnings(service: ServiceView): ServiceSummary['warnings'] {
  return Object.entries(rules).flatMap(([name, rule]) => {
    const message = rule(service);
    return message === undefined ? [] : { name, message };
  });
}

function unknownHealth({ instances }: ServiceView): string | undefined {
  const unknown = instances.filter(({ state, isInGrace }) => state === 'unknown' && !isInGrace);
  if (unknown.length === 0) return undefined;
  const nodes = unknown.map(({ node }) => node);
  const reasons = new Set(unknown.map(({ reason }) => reason));
  return `a failure on ${shortList(nodes, 1)} would go unnoticed: ${[...reasons].join('; ')}`;
}

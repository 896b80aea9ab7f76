import { shortList } from '@tserf/core/internal';
import type { LocalService } from '../health/service-report.js';
import { describeDifferences, differingSettings } from '../health/setting-digests.js';
import type { StatusFacts } from './facts.js';
import { balancerWarning, type PlacedPool } from './pool-verdicts.js';
import type { ServiceInstance, ServiceSummary } from './protocol.js';
import { siteWarning } from './site-verdicts.js';

/** One service across its nodes. */
export interface ComparedService {
  readonly name: string;
  readonly pools: readonly PlacedPool[];
  /** Worst first. Each has the service's part of its node's inventory entry. */
  readonly instances: readonly (ServiceInstance & { readonly published: LocalService })[];
}

/** Returns a message that reads well after `SERVICE: `, or undefined if nothing is wrong. */
type Rule = (service: ComparedService, facts: StatusFacts) => string | undefined;

/** By the name of the warning. */
const rules: Readonly<Record<string, Rule>> = {
  balancer: ({ pools }) => balancerWarning(pools),
  health: unknownHealth,
  settings: differentSettings,
  site: ({ pools }) => siteWarning(pools),
};

/** Finds what is wrong with a service that none of its nodes can report by itself. */
export function serviceWarnings(
  service: ComparedService,
  facts: StatusFacts,
): ServiceSummary['warnings'] {
  return Object.entries(rules).flatMap(([name, rule]) => {
    const message = rule(service, facts);
    return message === undefined ? [] : { name, message };
  });
}

function unknownHealth({ instances }: ComparedService): string | undefined {
  const unknown = instances.filter(({ state, isInGrace }) => state === 'unknown' && !isInGrace);
  if (unknown.length === 0) return undefined;
  const nodes = unknown.map(({ node }) => node);
  const reasons = new Set(unknown.map(({ reason }) => reason));
  return `a failure on ${shortList(nodes, 1)} would go unnoticed: ${[...reasons].join('; ')}`;
}

function differentSettings({ instances }: ComparedService): string | undefined {
  const byNode = instances
    .filter(({ state }) => !['offline', 'maintenance', 'empty'].includes(state))
    .flatMap(({ node, published: { settings } }) => (settings ? [[node, settings] as const] : []));
  return describeDifferences(differingSettings(new Map(byNode)));
}

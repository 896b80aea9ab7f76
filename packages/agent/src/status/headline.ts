import type { ClusterStatus, NodeSummary, ServiceSummary } from './protocol.js';

export const unjoinedHeadline: ClusterStatus['headline'] = {
  level: 'warning',
  text: 'The status is unknown, because this agent has not joined the cluster yet.',
};

/** Summarizes the most severe user-visible problem in one sentence. */
export function headlineOf(
  services: readonly ServiceSummary[],
  nodes: readonly NodeSummary[],
  hasPool: (service: string) => boolean,
): ClusterStatus['headline'] {
  const servicesThatAre = (state: ServiceSummary['state']) =>
    services.filter((service) => service.state === state);
  const nodesThatAre = (state: NodeSummary['state']) =>
    nodes.filter((node) => node.state === state);
  // Ordered worst first. Columns: level, subjects, their kind, and the singular and plural
  // predicate.
  const candidates = [
    ['critical', servicesThatAre('outage'), 'services', 'is down', 'are down'],
    [
      'warning',
      servicesThatAre('unknown'),
      'services',
      'is in an unknown state',
      'are in an unknown state',
    ],
    [
      'warning',
      // Maintenance stops nothing, so a service without a pool, such as a worker, may well be running.
      servicesThatAre('maintenance').filter(({ name }) => hasPool(name)),
      'services',
      'is down for maintenance',
      'are down for maintenance',
    ],
    ['warning', servicesThatAre('starting'), 'services', 'is starting', 'are starting'],
    ['warning', servicesThatAre('degraded'), 'services', 'is degraded', 'are degraded'],
    ['warning', nodesThatAre('failed'), 'nodes', 'has failed', 'have failed'],
    ['warning', nodesThatAre('stopped'), 'nodes', 'has shut down', 'have shut down'],
    ['warning', services.filter(hasWarnings), 'services', 'needs attention', 'need attention'],
    [
      'warning',
      nodesThatAre('alive').filter(hasWarnings),
      'nodes',
      'has a warning',
      'have warnings',
    ],
    [
      'warning',
      servicesThatAre('stopped').filter(isStillRunning),
      'services',
      'was stopped, but still runs',
      'were stopped, but still run',
    ],
    ['notice', nodesThatAre('maintenance'), 'nodes', 'is in maintenance', 'are in maintenance'],
    [
      'notice',
      servicesThatAre('unchecked'),
      'services',
      'has no health check, so its state is unknown',
      'have no health checks, so their state is unknown',
    ],
  ] as const;
  for (const [level, subjects, kind, singular, plural] of candidates)
    if (subjects.length > 0) {
      const predicate = subjects.length === 1 ? singular : plural;
      return { level, text: `${namesOf(subjects, kind)} ${predicate}.` };
    }
  return { level: 'ok', text: okText(services, nodes) };
}

function isStillRunning({ nodes }: ServiceSummary): boolean {
  return nodes.some(({ state }) => state === 'stopping');
}

function hasWarnings({ warnings }: ServiceSummary | NodeSummary): boolean {
  return warnings.length > 0;
}

function okText(services: readonly ServiceSummary[], nodes: Named): string {
  const inState = (wanted: ServiceSummary['state']) =>
    services.filter(({ state }) => state === wanted);
  const clause = (subjects: Named, word: string) => {
    const verb = subjects.length === 1 ? 'is' : 'are';
    return subjects.length === 0 ? [] : [`${namesOf(subjects, 'services')} ${verb} ${word}`];
  };
  const running = inState('ok');
  const building = inState('undeployed').filter((service) =>
    service.nodes.some(({ isBuilding }) => isBuilding),
  );
  const undeployed = inState('undeployed').filter((service) => !building.includes(service));
  const others = [
    ...clause(building, 'building'),
    ...clause(inState('stopped'), 'stopped'),
    ...clause(undeployed, 'not deployed'),
  ];
  if (others.length > 0) return `${[...clause(running, 'up'), ...others].join('; ')}.`;
  return running.length > 0 ? allUp(running, 'services') : allUp(nodes, 'nodes');
}

type Named = readonly { readonly name: string }[];

function namesOf(subjects: Named, kind: string): string {
  if (subjects.length > 3) return `${subjects.length} ${kind}`;
  const names = subjects.map(({ name }) => name);
  const last = names.pop();
  return names.length === 0 ? `${last}` : `${names.join(', ')} and ${last}`;
}

function allUp(subjects: Named, kind: string): string {
  if (subjects.length === 1) return `${namesOf(subjects, kind)} is up.`;
  return `All ${subjects.length} ${kind} are up.`;
}

import type { ClusterStatus, NodeSummary, ServiceSummary } from './protocol.js';

/** Summarizes the most severe user-visible problem in one sentence. */
export function headlineOf(
  services: readonly ServiceSummary[],
  nodes: readonly NodeSummary[],
): ClusterStatus['headline'] {
  const servicesThatAre = (state: ServiceSummary['state']) =>
    services.filter((service) => service.state === state);
  const nodesThatAre = (state: NodeSummary['state']) =>
    nodes.filter((node) => node.state === state);
  const warned = nodes.filter(({ warnings }) => warnings.length > 0);
  // Ordered worst first. Columns: level, subjects, their kind, and the singular and plural
  // predicate.
  const candidates = [
    ['critical', servicesThatAre('outage'), 'services', 'is down', 'are down'],
    ['warning', servicesThatAre('starting'), 'services', 'is starting', 'are starting'],
    ['warning', servicesThatAre('degraded'), 'services', 'is degraded', 'are degraded'],
    ['warning', nodesThatAre('failed'), 'nodes', 'has failed', 'have failed'],
    ['warning', nodesThatAre('stopped'), 'nodes', 'has shut down', 'have shut down'],
    [
      'notice',
      servicesThatAre('maintenance'),
      'services',
      'is down for maintenance',
      'are down for maintenance',
    ],
    ['notice', warned, 'nodes', 'has a warning', 'have warnings'],
    ['notice', nodesThatAre('maintenance'), 'nodes', 'is in maintenance', 'are in maintenance'],
  ] as const;
  for (const [level, subjects, kind, singular, plural] of candidates)
    if (subjects.length > 0) {
      const predicate = subjects.length === 1 ? singular : plural;
      return { level, text: `${namesOf(subjects, kind)} ${predicate}.` };
    }
  const running = servicesThatAre('ok');
  const text = running.length > 0 ? allUp(running, 'services') : allUp(nodes, 'nodes');
  return { level: 'ok', text };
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

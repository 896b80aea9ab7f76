import type { ServiceAvailability } from '../health/service-report.js';
import type { Obstacle } from './protocol.js';

/** The availability that a service's nodes have reported. */
export interface ServiceNodes {
  readonly service: string;
  /** Availability on the node that is being taken out of service. */
  readonly own: ServiceAvailability | undefined;
  readonly others: readonly { readonly name: string; readonly availability: ServiceAvailability }[];
}

/** Maximum number of services, and of nodes per service, listed in a rejection. */
const shownLimit = 3;

const availabilityTexts: Partial<Record<ServiceAvailability, string>> = {
  down: 'is down',
  drained: 'is drained',
  empty: 'has nothing to serve',
};

/**
 * Explains why a node cannot be taken out of service without downtime. Unlike a rollout, this also
 * protects services that run on a single node.
 */
export function lastServingObstacle(
  node: string,
  services: readonly ServiceNodes[],
): Obstacle | undefined {
  const withOther = (availability: ServiceAvailability) => (each: ServiceNodes) =>
    each.others.some((other) => other.availability === availability);
  const exposed = services.filter(
    (each) =>
      (each.own === 'serving' || each.own === 'pending' || each.own === 'changing') &&
      !withOther('serving')(each),
  );
  if (exposed.length === 0) return undefined;
  const lost = exposed.filter(
    (each) => !withOther('changing')(each) && !withOther('pending')(each),
  );
  if (lost.length > 0) return { status: 'refused', reason: refusalText(node, lost) };
  const changing = exposed.find(withOther('changing'));
  if (changing !== undefined)
    return {
      status: 'waiting',
      reason: `another node that runs ${changing.service} is being updated`,
    };
  return {
    status: 'unsettled',
    reason: `no other node that runs ${exposed[0]?.service} has passed its check yet`,
  };
}

function refusalText(node: string, services: readonly ServiceNodes[]): string {
  const described = services.map(({ service, others }) => {
    const states = others.map(
      ({ name, availability }) => `${name} ${availabilityTexts[availability]}`,
    );
    return `${service} (${shortList(states) || 'no other live node runs it'})`;
  });
  return `${node} is the last node that serves ${shortList(described)}. Bring another node up first, or repeat the command with -allow-downtime`;
}

function shortList(texts: readonly string[]): string {
  const more = texts.length > shownLimit ? ` and ${texts.length - shownLimit} more` : '';
  return texts.slice(0, shownLimit).join(', ') + more;
}

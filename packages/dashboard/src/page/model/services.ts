import { computed } from '@preact/signals';
import type { Service } from '../../api/schemas.js';
import { resources, services } from '../agent/state.js';
import { figure } from '../format/words.js';
import type { MarkName } from './marks.js';

// The agent computes all states. This file only defines how they are displayed.

/** One service on one node. */
export type Instance = Service['nodes'][number];

export interface NodeInstance {
  readonly service: Service;
  readonly instance: Instance;
}

interface Look {
  readonly mark: MarkName;
  readonly word: string;
  /** The CSS class for the state's label. */
  readonly color: 'failed' | 'problem' | 'updating' | 'quiet';
}

export const serviceLooks: Readonly<Record<Service['state'], Look>> = {
  outage: { mark: 'outage', word: 'down', color: 'failed' },
  unknown: { mark: 'problem', word: 'unknown', color: 'problem' },
  degraded: { mark: 'problem', word: 'degraded', color: 'problem' },
  starting: { mark: 'updating', word: 'starting', color: 'updating' },
  maintenance: { mark: 'paused', word: 'in maintenance', color: 'updating' },
  unchecked: { mark: 'hollow', word: 'unchecked', color: 'quiet' },
  stopped: { mark: 'paused', word: 'stopped', color: 'quiet' },
  undeployed: { mark: 'hollow', word: 'not deployed', color: 'quiet' },
  ok: { mark: 'up', word: 'up', color: 'quiet' },
};

export const instanceLooks: Readonly<Record<Instance['state'], Look>> = {
  down: { mark: 'problem', word: 'down', color: 'problem' },
  rejected: { mark: 'problem', word: 'rejected', color: 'problem' },
  offline: { mark: 'failed', word: 'offline', color: 'problem' },
  unknown: { mark: 'problem', word: 'unknown', color: 'problem' },
  starting: { mark: 'updating', word: 'starting', color: 'updating' },
  stopping: { mark: 'updating', word: 'still running', color: 'updating' },
  drained: { mark: 'paused', word: 'drained', color: 'updating' },
  maintenance: { mark: 'paused', word: 'in maintenance', color: 'updating' },
  stopped: { mark: 'paused', word: 'stopped', color: 'quiet' },
  empty: { mark: 'hollow', word: 'no release', color: 'quiet' },
  unchecked: { mark: 'hollow', word: 'unchecked', color: 'quiet' },
  serving: { mark: 'up', word: 'serving', color: 'quiet' },
};

export const instancesByNode = computed(() => {
  const all = services.value.flatMap((service) =>
    service.nodes.map((instance): NodeInstance => ({ service, instance })),
  );
  return Map.groupBy(all, ({ instance }) => instance.node);
});

/** Whether this instance is one of the causes of its service's outage. */
export const isOutageCause = ({ service, instance }: NodeInstance) =>
  service.state === 'outage' && ['down', 'rejected', 'offline', 'drained'].includes(instance.state);

/** Like `nodesInState`, but without the nodes whose state has a reason other than the usual one. */
export const unexplained = (state: Instance['state'], { nodes }: Service) =>
  nodes.filter((each) => each.state === state && each.reason === undefined).map(({ node }) => node);

/** Returns the names of the nodes on which a service has this state. */
export const nodesInState = (state: Instance['state'], { nodes }: Service) =>
  nodes.filter((instance) => instance.state === state).map(({ node }) => node);

/** Returns the resource that deploys a service, if any. */
export const resourceOf = (service: Service) =>
  resources.value.find(({ name }) => name === service.name);

/** Returns the number of nodes that serve a service, or `?` if there is no telling. */
export const servingText = ({ state, serving }: Service) =>
  state === 'unknown' ? '?' : figure(serving);

/** Summarizes a service's versions, such as `2.8.0`, `2.8.1, 2.8.0` or `4 versions`. */
export const versionsText = ({ versions }: Service) =>
  versions.length > 2 ? `${versions.length} versions` : versions.join(', ');

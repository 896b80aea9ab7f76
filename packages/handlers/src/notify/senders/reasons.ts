import {
  askMembers,
  type ClusterStatus,
  type HandlerContext,
  outputsOf,
  printable,
  servicesQuery,
  warningsQuery,
} from '@tserf/agent/plugin';
import { keyOf, type Subject } from '../alerts/subject.js';
import { downInstances, type Reasons } from '../alerts/wording.js';

/** Maximum number of nodes to query. A message has no room for more reasons. */
const nodeLimit = 20;

const reasonLimit = 200;
const timeoutMs = 2_000;

/**
 * Queries nodes for failure reasons and warning messages. Returns whatever arrives in time, and
 * never rejects.
 */
export async function askReasons(
  subjects: readonly Subject[],
  status: ClusterStatus,
  ask: HandlerContext['ask'],
): Promise<Reasons> {
  const all = subjects.flatMap((subject) =>
    subject.type === 'outage' ? downInstances(status, subject.service).slice(0, 2) : [subject],
  );
  const nodesWith = (type: 'service' | 'warning') => {
    const nodes = all.flatMap((subject) => (subject.type === type ? [subject.node] : []));
    return [...new Set(nodes)].slice(0, nodeLimit);
  };
  const reasons = new Map<string, string>();
  const add = (subject: Subject, reason: string | undefined) => {
    if (reason) reasons.set(keyOf(subject), printable(reason.slice(0, reasonLimit)));
  };
  async function askServices(): Promise<void> {
    const send = (nodes: readonly string[]) => ask(servicesQuery, {}, { nodes, timeoutMs });
    const { outputs } = outputsOf(await askMembers(nodesWith('service'), send, { tries: 1 }));
    for (const [node, services] of outputs)
      for (const { name, reason } of services)
        add({ type: 'service', service: name, node }, reason);
  }
  async function askWarnings(): Promise<void> {
    const send = (nodes: readonly string[]) => ask(warningsQuery, {}, { nodes, timeoutMs });
    const { outputs } = outputsOf(await askMembers(nodesWith('warning'), send, { tries: 1 }));
    for (const [node, warnings] of outputs)
      for (const { name, message } of warnings)
        add({ type: 'warning', warning: name, node }, message);
  }
  await Promise.allSettled([askServices(), askWarnings()]);
  for (const { name: service, nodes, warnings } of status.services) {
    for (const { node, reason } of nodes) add({ type: 'service', service, node }, reason);
    for (const { name, message } of warnings)
      add({ type: 'service-warning', warning: name, service }, message);
  }
  return reasons;
}

import { servicesQuery } from '@tserf/agent/experimental';
import {
  askMembers,
  type ClusterStatus,
  type HandlerContext,
  outputsOf,
  printable,
} from '@tserf/agent/plugin';
import { keyOf, type Subject } from '../alerts/subject.js';
import { downInstances, type Reasons } from '../alerts/wording.js';

/** Maximum number of nodes to query. A message has no room for more reasons. */
const nodeLimit = 20;

const reasonLimit = 200;
const timeoutMs = 2_000;

/**
 * Collects the messages in the status, and asks nodes why their checks fail. Returns whatever
 * arrives in time, and never rejects.
 */
export async function askReasons(
  subjects: readonly Subject[],
  status: ClusterStatus,
  ask: HandlerContext['ask'],
): Promise<Reasons> {
  const all = subjects.flatMap((subject) =>
    subject.type === 'outage' ? downInstances(status, subject.service).slice(0, 2) : [subject],
  );
  const failing = new Set(
    all.flatMap((subject) => (subject.type === 'service' ? subject.node : [])),
  );
  const reasons = new Map<string, string>();
  const add = (subject: Subject, reason: string | undefined) => {
    if (reason) reasons.set(keyOf(subject), printable(reason.slice(0, reasonLimit)));
  };
  async function askServices(): Promise<void> {
    const send = (nodes: readonly string[]) => ask(servicesQuery, {}, { nodes, timeoutMs });
    const { outputs } = outputsOf(
      await askMembers([...failing].slice(0, nodeLimit), send, { tries: 1 }),
    );
    for (const [node, services] of outputs)
      for (const { name, reason } of services)
        add({ type: 'service', service: name, node }, reason);
  }
  await Promise.allSettled([askServices()]);
  for (const { name: node, warnings } of status.nodes)
    for (const { name, message } of warnings)
      add({ type: 'warning', warning: name, node }, message);
  for (const { name: service, reason: doubt, nodes, warnings } of status.services) {
    add({ type: 'outage', service }, doubt);
    for (const { node, reason } of nodes) add({ type: 'service', service, node }, reason);
    for (const { name, message } of warnings)
      add({ type: 'service-warning', warning: name, service }, message);
  }
  return reasons;
}

import { byCodePoint } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';

const name = z.string().max(1_024);

/** What an alert is about. */
export const subjectSchema = z.discriminatedUnion('type', [
  /** No node serves the service. */
  z.object({ type: z.literal('outage'), service: name }),
  /** The node sees no other live node. */
  z.object({ type: z.literal('isolation'), node: name }),
  /** The node has failed or shut down. */
  z.object({ type: z.literal('node'), node: name }),
  /** The service's check fails on a live node. */
  z.object({ type: z.literal('service'), service: name, node: name }),
  z.object({ type: z.literal('warning'), warning: name, node: name }),
  z.object({ type: z.literal('service-warning'), warning: name, service: name }),
]);

export type Subject = z.output<typeof subjectSchema>;

/**
 * Returns the key that identifies a subject in the ledger and an incident at PagerDuty. The format
 * must be the same in all versions of tserf.
 */
export function keyOf(subject: Subject): string {
  switch (subject.type) {
    case 'outage':
      return `outage ${subject.service}`;
    case 'isolation':
    case 'node':
      return `${subject.type} ${subject.node}`;
    case 'service':
      return `service ${subject.service} on ${subject.node}`;
    case 'warning':
      return `warning ${subject.warning} on ${subject.node}`;
    case 'service-warning':
      return `warning ${subject.warning} of ${subject.service}`;
  }
}

export function isWarning({ type }: Subject): boolean {
  return type === 'warning' || type === 'service-warning';
}

const worstFirst: readonly Subject['type'][] = [
  'outage',
  'isolation',
  'node',
  'service',
  'service-warning',
  'warning',
];

/** Sorts the most user-visible subjects first, in the same order on every node. */
export function bySeverity(one: Subject, other: Subject): number {
  const difference = worstFirst.indexOf(one.type) - worstFirst.indexOf(other.type);
  return difference || byCodePoint(keyOf(one), keyOf(other));
}

import { groupBy } from '../../shared/group-by.js';
import type { IncidentChange } from '../channels/channel.js';
import type { Changes, Opening } from './alerter.js';
import type { Entry, Ledger } from './ledger.js';
import { bySeverity, isWarning, keyOf, type Subject } from './subject.js';

/** The effects of sending a set of changes. */
export interface Effects {
  readonly incidents: readonly IncidentChange[];
  /** The entries to add to the ledger once the changes are sent. */
  readonly entries: Entry[];
}

/**
 * Groups alerts into incidents. The critical problems in one message form one incident, and the
 * warnings form another. An incident is named after its most severe subject, and is resolved when
 * that subject is. Any alerts that are still open then become a new incident with an up-to-date
 * summary.
 *
 * @param describe Returns the lines that describe the given open problems.
 */
export function effectsOf(
  { opened, closed }: Changes,
  ledger: Ledger,
  wallMs: number,
  describe: (alerts: readonly Opening[]) => readonly string[],
): Effects {
  const nextMs = (subject: Subject) =>
    Math.max(wallMs, (ledger.entry(keyOf(subject))?.atMs ?? 0) + 1);
  const entries: Entry[] = closed.map(({ subject }) => ({ subject, atMs: nextMs(subject) }));
  const resolved = closed
    .map(({ subject }) => ({ key: keyOf(subject), severity: severityOf(subject) }))
    .filter(({ key }) => ledger.entry(key)?.alert?.incident === key);

  const closedKeys = new Set(closed.map(({ subject }) => keyOf(subject)));
  const openedKeys = new Set(opened.map(({ subject }) => keyOf(subject)));
  const leftOver = ledger.openEntries().flatMap(({ subject, alert }) => {
    const isLeft = alert && closedKeys.has(alert.incident) && !closedKeys.has(keyOf(subject));
    return isLeft && !openedKeys.has(keyOf(subject)) ? [{ ...alert, subject }] : [];
  });
  const alerts = [...opened, ...leftOver].sort((one, other) =>
    bySeverity(one.subject, other.subject),
  );
  const incidents: IncidentChange[] = [];
  for (const group of groupBy(alerts, ({ subject }) => severityOf(subject)).values()) {
    const worst = group[0].subject;
    const key = keyOf(worst);
    const summary = describe(group).join('; ');
    incidents.push({ key, action: 'trigger', severity: severityOf(worst), summary });
    for (const { subject, isFlapping, isInDoubt } of group) {
      const alert = { incident: key, isFlapping, ...(isInDoubt && { isInDoubt }) };
      entries.push({ subject, atMs: nextMs(subject), alert });
    }
  }
  for (const incident of resolved)
    incidents.push({ ...incident, action: 'resolve', summary: 'resolved' });
  return { incidents, entries };
}

function severityOf(subject: Subject): IncidentChange['severity'] {
  return isWarning(subject) ? 'warning' : 'critical';
}

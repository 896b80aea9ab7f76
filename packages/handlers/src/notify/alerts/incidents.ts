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

interface Circumstances {
  readonly wallMs: number;
  readonly cluster?: string | undefined;
  /** The incidents whose triggers have failed. They may have arrived, if only the response was lost. */
  readonly unconfirmed?: ReadonlySet<string>;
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
  { wallMs, cluster, unconfirmed }: Circumstances,
  describe: (alerts: readonly Opening[]) => readonly string[],
): Effects {
  const nextMs = (subject: Subject) =>
    Math.max(wallMs, (ledger.entry(keyOf(subject))?.atMs ?? 0) + 1);
  const entries: Entry[] = closed.map(({ subject }) => ({ subject, atMs: nextMs(subject) }));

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
    incidents.push({ key, cluster, action: 'trigger', severity: severityOf(worst), summary });
    for (const { subject, isFlapping, isInDoubt } of group) {
      const alert = {
        incident: key,
        isFlapping,
        ...(isInDoubt && { isInDoubt }),
        ...(cluster && { cluster }),
      };
      entries.push({ subject, atMs: nextMs(subject), alert });
    }
  }
  for (const { subject } of closed) {
    const key = keyOf(subject);
    const { alert } = ledger.entry(key) ?? {};
    // An alert without a name is from before the cluster had one, or has passed through tserf 0.1.
    // Resolving an incident that doesn't exist has no effect.
    const names = new Set(alert?.incident === key ? [alert.cluster, cluster] : []);
    if (unconfirmed?.has(key)) names.add(cluster);
    const change = {
      key,
      action: 'resolve',
      severity: severityOf(subject),
      summary: 'resolved',
    } as const;
    for (const name of names) incidents.push({ ...change, cluster: name });
  }
  return { incidents, entries };
}

function severityOf(subject: Subject): IncidentChange['severity'] {
  return isWarning(subject) ? 'warning' : 'critical';
}

import { groupBy } from '../../shared/group-by.js';
import type { IncidentChange } from '../channels/channel.js';
import type { Changes, Closing, Opening } from './alerter.js';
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
  { wallMs, cluster }: { readonly wallMs: number; readonly cluster: string | undefined },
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
  incidents.push(...closed.flatMap((each) => resolutionsOf(each, ledger, cluster)));
  return { incidents, entries };
}

/** Resolving an incident that doesn't exist has no effect. */
function resolutionsOf(
  { subject, wasReported }: Closing,
  ledger: Ledger,
  cluster: string | undefined,
): IncidentChange[] {
  const key = keyOf(subject);
  const { alert } = ledger.entry(key) ?? {};
  // A delivery that has failed may still have arrived, if only its response was lost.
  if (wasReported && alert?.incident !== key) return [];
  // An alert without a name is from before the cluster had one, or has passed through tserf 0.1.
  const names = new Set(wasReported ? [alert?.cluster, cluster] : [cluster]);
  const change = {
    key,
    action: 'resolve',
    severity: severityOf(subject),
    summary: 'resolved',
  } as const;
  return [...names].map((name) => ({ ...change, cluster: name }));
}

function severityOf(subject: Subject): IncidentChange['severity'] {
  return isWarning(subject) ? 'warning' : 'critical';
}

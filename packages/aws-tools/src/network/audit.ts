import { type Finding, isAtLeast, type Severity, severities } from '@tserf/core/internal';

/** A finding about security group or network ACL rules. */
export interface RuleFinding<Change = unknown> extends Finding {
  /** The IDs of the security groups or network ACLs. */
  readonly subjects: readonly string[];
  /**
   * The smallest change that addresses the finding. Absent if the fix requires a human decision.
   */
  readonly change?: Change | undefined;
}

export interface AuditOptions {
  /** Defaults to all VPCs in the region. */
  readonly vpc?: string | undefined;
  /** Defaults to 7946. */
  readonly gossipPort?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The result of an audit. */
export interface Audit {
  readonly findings: readonly RuleFinding[];
  /**
   * Plans the smallest set of changes that resolves all fixable findings of severity `from` or
   * higher.
   */
  planFix(from: Severity): Fix;
}

interface Fix {
  /** A human-readable description of each change. */
  readonly changes: readonly string[];
  /** The findings that remain after the changes. */
  readonly findings: readonly RuleFinding[];
  /** Applies the changes in AWS. */
  apply(): Promise<void>;
}

/** Evaluates and modifies one resource type. `View` is a local snapshot of the state in AWS. */
interface Auditor<View, Change> {
  evaluate(view: View): readonly RuleFinding<Change>[];
  /** Returns a copy of the view with the change applied. */
  change(view: View, change: Change): View;
  describe(change: Change): string;
  apply(changes: readonly Change[]): Promise<void>;
}

export function startAudit<View, Change>(view: View, auditor: Auditor<View, Change>): Audit {
  return {
    findings: auditor.evaluate(view),
    planFix(from) {
      const { changes, findings } = planChanges(view, from, auditor);
      return {
        changes: changes.map(auditor.describe),
        findings,
        apply: () => auditor.apply(changes),
      };
    },
  };
}

/**
 * Collects changes until no fixable finding of severity `from` or higher remains. Each change is
 * applied to the snapshot, which is then reevaluated, because one change often resolves several
 * findings or requires another change.
 */
export function planChanges<View, Change>(
  start: View,
  from: Severity,
  { evaluate, change: applyChange }: Pick<Auditor<View, Change>, 'evaluate' | 'change'>,
): { readonly changes: readonly Change[]; readonly findings: readonly RuleFinding<Change>[] } {
  const changes: Change[] = [];
  let view = start;
  for (;;) {
    const findings = evaluate(view);
    // Apply the changes for different resources in one batch. They are independent, and
    // reevaluating after each one would be slow.
    const changed = new Set<string>();
    for (const { severity, change, subjects } of findings) {
      if (change === undefined || !isAtLeast(severity, from)) continue;
      if (subjects.some((subject) => changed.has(subject))) continue;
      for (const subject of subjects) changed.add(subject);
      changes.push(change);
      view = applyChange(view, change);
    }
    if (changed.size === 0) return { changes, findings };
  }
}

export function worstFirst<F extends Finding>(findings: readonly F[]): F[] {
  return findings.toSorted(
    (a, b) => severities.indexOf(b.severity) - severities.indexOf(a.severity),
  );
}

/** In ascending order. */
export const severities = ['info', 'low', 'medium', 'high', 'critical'] as const;
export type Severity = (typeof severities)[number];

/** An audit finding: a security hole, or a problem that keeps the cluster from working. */
export interface Finding {
  readonly severity: Severity;
  /** One sentence that includes the rule that triggered the finding. */
  readonly text: string;
}

export function isAtLeast(severity: Severity, limit: Severity): boolean {
  return severities.indexOf(severity) >= severities.indexOf(limit);
}

/** The result of checking one prerequisite of a feature. */
export interface Check {
  readonly isOk: boolean;
  readonly text: string;
  readonly remedy?: string | undefined;
}

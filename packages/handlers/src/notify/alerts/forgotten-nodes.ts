import type { ClusterStatus } from '@tserf/agent/plugin';
import type { Assessment } from './assessment.js';
import type { Ledger } from './ledger.js';
import type { Now } from './periods.js';
import { keyOf } from './subject.js';

/** Matches how long the member list keeps a failed member. */
const retentionMs = 24 * 3_600_000;

/**
 * A restarted agent forgets failed members that are not in the inventory, such as Serf agents. They
 * would appear to have been removed, which would close their alerts. To prevent that, a node counts
 * as removed only if this agent saw it disappear, or has not seen it for a day.
 */
export class ForgottenNodes {
  #seen: ReadonlySet<string> = new Set();
  #startedMs: number | undefined;

  /** Returns the assessment without any unconfirmed removals. Call this with every status. */
  correct(assessment: Assessment, status: ClusterStatus, ledger: Ledger, now: Now): Assessment {
    this.#startedMs ??= now.monotonicMs;
    if (now.monotonicMs - this.#startedMs > retentionMs) return assessment;
    const isOpen = (node: string) => ledger.isOpen(keyOf({ type: 'node', node }));
    const seen = new Set([
      ...status.nodes.map(({ name }) => name),
      ...[...this.#seen].filter(isOpen),
    ]);
    this.#seen = seen;
    return {
      ...assessment,
      outcomeOf: (subject) =>
        subject.type === 'node' && !seen.has(subject.node)
          ? undefined
          : assessment.outcomeOf(subject),
    };
  }
}

import type { ClusterStatus } from '@tserf/agent/plugin';
import type { Assessment } from './assessment.js';
import type { Ledger } from './ledger.js';
import type { Now } from './periods.js';
import { keyOf } from './subject.js';

/** The member list keeps a failed member for as long. */
const patienceMs = 24 * 3_600_000;

/**
 * An agent that restarts forgets the failed members that are not in the inventory, such as Serf agents. That looks like their removal, which
 * would close their alerts. So a node counts as removed only if this agent has seen it disappear, or has not seen it for a day.
 */
export class ForgottenNodes {
  #seen: ReadonlySet<string> = new Set();
  #startedMs: number | undefined;

  /** Call it with every status. Returns the assessment without the removals that are in doubt. */
  correct(assessment: Assessment, status: ClusterStatus, ledger: Ledger, now: Now): Assessment {
    this.#startedMs ??= now.monotonicMs;
    if (now.monotonicMs - this.#startedMs > patienceMs) return assessment;
    const isOpen = (node: string) => ledger.isOpen(keyOf({ type: 'node', node }));
    const seen = new Set([
      ...status.nodes.map(({ name }) => name),
      ...[...this.#seen].filter(isOpen),
    ]);
    this.#seen = seen;
    return {
      problems: assessment.problems,
      outcomeOf: (subject) =>
        subject.type === 'node' && !seen.has(subject.node)
          ? undefined
          : assessment.outcomeOf(subject),
    };
  }
}

import type { Coordinator } from '../coordinator/coordinator.js';
import type { SpecAntiEntropy } from '../desired-state/anti-entropy.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { DryRuns } from '../dry-run/dry-runs.js';
import type { Previews } from '../dry-run/previews.js';
import type { Executors } from '../executor/executors.js';
import type { Target } from '../executor/target.js';
import type { HistoryStore } from '../history/history-store.js';
import type { RolloutHost } from '../host/host.js';

export interface EngineParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  readonly history: HistoryStore;
  readonly antiEntropy: SpecAntiEntropy;
  readonly executors: Executors;
  readonly target: Target;
  readonly coordinator: Coordinator;
  readonly previews: Previews;
  readonly dryRuns: DryRuns;
}

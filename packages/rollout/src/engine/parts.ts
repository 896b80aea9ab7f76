import type { Coordinator } from '../coordinator/coordinator.js';
import type { DryRuns } from '../dry-run/dry-runs.js';
import type { Previews } from '../dry-run/previews.js';
import type { NodeParts } from '../executor/executors.js';
import type { Target } from '../executor/target.js';

export interface EngineParts extends NodeParts {
  readonly target: Target;
  readonly coordinator: Coordinator;
  readonly previews: Previews;
  readonly dryRuns: DryRuns;
}

// What the objects that change a resource need from its executor. `Executor` documents the members.

import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import type { Facts } from '../node-plan/facts.js';
import type { RolloutSpec, Spec, VersionSpec } from '../protocol/spec.js';
import type { ChangeContext } from '../switching/change-driver.js';
import type { Attempt, ChangeJournal } from '../switching/journal.js';
import type { ResourceChanger } from '../switching/resource-changer.js';
import type { Condition } from './condition.js';
import type { ExecutorFiles } from './executor-files.js';
import type { Integrity } from './integrity.js';
import type { Owner } from './owner-restart.js';
import type { TaskRunner } from './task-runner.js';

/** The parts of one executor. No other executor gets its journal, its changer or its tasks. */
export interface Workings {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  readonly executor: OwnExecutor;
  readonly journal: ChangeJournal;
  readonly changer: ResourceChanger;
  readonly tasks: TaskRunner;
  readonly files: ExecutorFiles;
  open(resource: string): AffectedExecutor;
  publish(): Promise<void>;
}

/** The executor whose service a step interrupts. For an auxiliary resource, that may be the owner's. */
export interface AffectedExecutor {
  readonly name: string;
  readonly condition: Condition;
  readonly facts: Facts;
  readonly isRunning: boolean;
  readonly switching: {
    readonly isSteady: boolean;
    readonly isCostlyToHalt: boolean;
    readonly sparePhase: string | undefined;
    readonly taskPhase: string | undefined;
  };
  leftover(): Promise<string | undefined>;
  asOwner(step: ChangeContext, failure: string | undefined): Owner;
}

interface OwnExecutor extends AffectedExecutor {
  readonly integrity: Integrity;
  readonly steps: { dropAdmission(): void };
  versionFor(spec: RolloutSpec): VersionSpec | undefined;
  attempt(spec: Spec, step?: Attempt['step']): Attempt;
  throwIfRefused(
    version: VersionSpec,
    resource: ManagedResource,
    rollout?: RolloutSpec,
  ): Promise<void>;
  applyIfNeeded(version: VersionSpec, change: ChangeContext): Promise<boolean>;
}

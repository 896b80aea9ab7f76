// What a node knows about one resource. The other files of this directory derive everything else from
// it, without I/O, a clock or randomness:
//
//   goal.ts          what the node should be doing
//   actions.ts       what it does next by itself
//   activation.ts    whether it may install or start a version, whoever asks
//   mandate.ts       whether a change that is under way may go on
//   declaration.ts   what it tells the agent about the service, and why that is drained
//   lag.ts           how it differs from the desired state; standby.ts has the drain that follows
//   status.ts        what it tells the operator
//
// A restart of the agent keeps `specs`, `rejected`, `journal`, `damage` and the admitted spec with the
// outcomes of its steps. It loses the lease, so `admission` is `unleased` until the coordinator is back.
// `task` resumes `journal.pending`. Everything else starts afresh, so a stop is carried out again.
// The app's processes outlive the agent, and come back after a reboot unless they were stopped.

import type { ServiceStop } from '@tserf/agent/experimental';
import type { RejectedSpec } from '../desired-state/rejected-specs.js';
import {
  isSame,
  type RolloutSpec,
  type Spec,
  type SpecOf,
  type VersionSpec,
} from '../protocol/spec.js';
import type { StepError } from '../resource/resource.js';
import type { Mandate } from '../switching/change-machine.js';
import type { ChangeJournal } from '../switching/journal.js';

export interface Facts {
  readonly name: string;
  /** The command that rolls the resource out, as in `tserf COMMAND`. */
  readonly command: string;
  readonly isConfigured: boolean;
  /** Whether it belongs to another resource, as secrets belong to an app. */
  readonly isAuxiliary: boolean;
  /** False for a file, which leaves it to another resource whether there is something to serve. */
  readonly canBeEmpty: boolean;
  readonly specs: AcceptedSpecs;
  readonly rejected: RejectedSpecs;
  readonly journal: JournalFacts;
  /** An unreadable record that the resource depends on. */
  readonly stateProblem: string | undefined;
  readonly admission: AdmissionFacts | undefined;
  readonly task: TaskFacts | undefined;
  readonly observed: Observation;
  /** Whether the last change left no healthy version, and no check has decided since. */
  readonly isUnhealthy: boolean;
  /** What the last verification has found in the installed version. */
  readonly damage: { readonly damage: string; readonly needsRepair: boolean } | undefined;
  /** The last failure of the stop that is in force, or else of the desired version. */
  readonly failure: Failure | undefined;
  readonly stopping: StopFacts;
  /** What other nodes or plugins last kept a reconciliation waiting for. */
  readonly waitingFor: string | undefined;
  /** The auxiliary resource whose rollout has made the change in the journal, if one has. */
  readonly restartedBy: Facts | undefined;
}

/** The committed specs. Each had a trusted signer when it arrived, and stays if that is revoked. */
interface AcceptedSpecs {
  /** Oldest first, for whichever nodes they are. */
  readonly all: readonly Spec[];
  /** Those of them that assign a version, and that no `forget` has ended. */
  readonly versions: readonly VersionSpec[];
  /** The newest of `versions` that selects this node. */
  readonly desired: VersionSpec | undefined;
  /** The newest of `all` that selects this node. */
  readonly latest: Spec | undefined;
  /** The spec because of which the resource is no longer managed on this node. */
  readonly forgetting: SpecOf<'forget'> | undefined;
  /** The stop that no committed spec has ended, if the resource can be stopped. */
  readonly stop: SpecOf<'stop'> | undefined;
  /** Set if `latest`, or a `forgetting` that is still due, needs a newer version of tserf. */
  readonly unsupported: string | undefined;
}

/**
 * The committed specs that arrived when their signers were no longer trusted. Any member can forge
 * one, so they never change what runs. They only keep a node from starting what it doesn't run.
 */
interface RejectedSpecs {
  /** A version that would be the desired one. */
  readonly version: RejectedSpec<VersionSpec> | undefined;
  /** A stop that would be in force. */
  readonly stop: RejectedSpec | undefined;
  /** A spec that would have ended the accepted stop. */
  readonly start: RejectedSpec | undefined;
}

/** `wasStopped` holds from a stop that has ended a release until a version has proven itself again. */
type JournalFacts = Readonly<
  Pick<
    ChangeJournal,
    'actual' | 'startFailure' | 'wasStopped' | 'confirmation' | 'pending' | 'attempt' | 'isOutdated'
  >
>;

/** The last rollout that this node has admitted. */
export interface AdmissionFacts {
  readonly spec: RolloutSpec;
  /** It is `abandoned` once it has been `unleased` for too long. */
  readonly state: 'leased' | 'unleased' | 'abandoned' | 'finished';
  /** What it allows a running step, unless it has been committed. */
  readonly mandate: Mandate;
}

export interface TaskFacts {
  /** The first two touch nothing that is in use. A stop and a removal `empty` the service. */
  readonly type: 'prepare' | 'migrate' | 'change' | 'empty';
  /**
   * `switching` lasts from the drain until the first successful check. A task that has `ended` is
   * only recording its outcome.
   */
  readonly stage: 'working' | 'switching' | 'ended';
  readonly spec?: Spec | undefined;
}

/** What the resource last said. It is asked around each task, and every ten seconds. */
export interface Observation {
  /** Whether there is nothing to serve, because no version is installed or it is stopped. A crash doesn't count. */
  readonly isEmpty: boolean;
  /** Whether a release is due for a restart, such as for new secrets. */
  readonly isStale: boolean;
  /** Set if the resource could not answer. `isEmpty` is then its last answer, and `isStale` false. */
  readonly doubt?: string | undefined;
  /** Who has signed the last stop that was in force. */
  readonly stop: (ServiceStop & { readonly id: string }) | undefined;
}

/** What this run of the agent has heard and done about the stop that is in force. */
export interface StopFacts {
  /** When its coordinator told this node. Undefined if the node has only learned it from a peer. */
  readonly announcedMs: number | undefined;
  readonly progress: 'untried' | 'tried' | 'done';
}

/** Why a spec could not be applied on this node, and when to try again. */
export interface Failure {
  readonly specId: string;
  /** The number of times that the version itself has failed. */
  readonly failures: number;
  /** The number of consecutive attempts in which no member had the content. */
  readonly misses: number;
  /** When to retry, on the monotonic clock. */
  readonly retryAtMs: number;
  readonly error: StepError;
  /** False if it happened in a rollout's step, which the coordinator reports. */
  readonly isFromReconciliation: boolean;
}

/** What the running task does to the service. */
export function activityOf({ task }: Facts): 'idle' | 'changing' | 'switching' {
  if (task === undefined || task.stage === 'ended') return 'idle';
  if (task.type === 'prepare' || task.type === 'migrate') return 'idle';
  return task.stage === 'switching' ? 'switching' : 'changing';
}

/** A service that is being stopped or removed already counts as empty, so its drain is no outage. */
export function isEmptying({ task }: Facts): boolean {
  return task?.type === 'empty' && task.stage !== 'ended';
}

/** The admitted rollout, unless this node has finished it. */
export function openAdmission({ admission }: Facts): AdmissionFacts | undefined {
  return admission?.state === 'finished' ? undefined : admission;
}

/** Whether neither a task nor a rollout is using the resource. */
export function isIdle(facts: Facts): boolean {
  return facts.task === undefined && openAdmission(facts) === undefined;
}

/** The spec that a restart would activate. Undefined if nothing is installed, or it is stopped. */
export function installedOf({ observed, journal }: Facts): VersionSpec | undefined {
  return observed.isEmpty ? undefined : journal.actual;
}

/** Whether this node has the spec's version in working order. */
export function has(facts: Facts, spec: VersionSpec | undefined): boolean {
  const { journal, observed, damage } = facts;
  if (journal.isOutdated || journal.startFailure !== undefined) return false;
  return isSame(journal.actual, spec) && !observed.isEmpty && !damage?.needsRepair;
}

/** Whether a stop is in force, and has been carried out. */
export function hasStopped({ stopping, observed }: Facts): boolean {
  return stopping.progress === 'done' && observed.isEmpty;
}

/** Why the stop or the desired version has failed on this node. Undefined once it is in effect. */
export function failureOf(facts: Facts): Failure | undefined {
  const { stop, desired } = facts.specs;
  return (stop ? hasStopped(facts) : has(facts, desired)) ? undefined : facts.failure;
}

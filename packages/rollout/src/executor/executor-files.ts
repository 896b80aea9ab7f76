import type { StateDirectory } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { readSpec } from '../protocol/read-spec.js';
import {
  type JournalMarker,
  journalFormat,
  markerFormat,
  type SavedJournal,
} from '../switching/journal.js';
import { admissionFormat, type SavedAdmission } from './admission.js';
import { type IntegrityRecord, integrityFormat } from './integrity.js';

/** The state files of this node's executors, by resource. */
export interface ExecutorFiles {
  readonly journals: StateDirectory<SavedJournal>;
  readonly markers: StateDirectory<JournalMarker>;
  readonly admissions: StateDirectory<SavedAdmission>;
  readonly integrity: StateDirectory<IntegrityRecord>;
}

export async function openExecutorFiles(
  host: Pick<RolloutHost, 'stateDirectory'>,
): Promise<ExecutorFiles> {
  return {
    journals: await host.stateDirectory('journals', journalFormat),
    markers: await host.stateDirectory('journal-markers', markerFormat),
    admissions: await host.stateDirectory('admissions', admissionFormat),
    integrity: await host.stateDirectory('integrity', integrityFormat),
  };
}

/** Returns the resources that have a readable journal or an admitted rollout. */
export function savedResources({ journals, admissions }: ExecutorFiles): string[] {
  const changed = journals.files.flatMap(({ salvaged }) => salvaged?.resource ?? []);
  const admitted = admissions.files.flatMap(
    ({ value }) => readSpec(value?.envelope)?.resource ?? [],
  );
  return [...new Set([...changed, ...admitted])];
}

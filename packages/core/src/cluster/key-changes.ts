import { printable } from '../common/printable.js';
import type { KeyOperation } from '../serf/input.js';
import type { KeyReport } from '../serf/output.js';
import { unsavedKeyMessage } from '../serf/queries/received-key-queries.js';
import { keyOf } from './arguments.js';
import { KeysError, keysProblem } from './cluster-error.js';
import type { ClusterState } from './cluster-state.js';
import { unexpected } from './engine-link.js';

/** Changes or lists the encryption keys of all members. See `Cluster.installKey`. */
export async function changeKeys(
  { link, listeners }: ClusterState,
  operation: KeyOperation,
  given: Uint8Array | string | undefined,
): Promise<KeyReport> {
  const key = operation === 'list' ? undefined : keyOf(given);
  const result = await link.request({ type: 'keys', operation, key, relayFactor: 0 });
  if (result.type !== 'keys') throw unexpected(result);
  const { report } = result;
  if (keysProblem(report) !== undefined) throw new KeysError(report);
  const forgetful = [...report.messages].flatMap(([name, text]) =>
    text === unsavedKeyMessage ? [printable(name)] : [],
  );
  if (operation === 'use' && forgetful.length > 0)
    listeners.report('WARN', `serf: ${forgetful.sort().join(', ')}: ${unsavedKeyMessage}`);
  return report;
}

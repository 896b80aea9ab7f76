import { readFile } from 'node:fs/promises';
import type { AgentConfig } from '@tserf/agent';
import { readStamp } from '@tserf/signing';

/**
 * Warns of each file in an invitation that is not as a signed change or `tserf init` has written it. An intruder can forge the stamp
 * that this goes by, so only the fingerprints that the new machine prints are proof.
 */
export async function editWarnings({ operators, revokedKeys }: AgentConfig): Promise<string[]> {
  const warnings: string[] = [];
  for (const path of [operators, revokedKeys]) {
    if (!path) continue;
    const stamp = readStamp(await readFile(path, 'utf8'));
    if (stamp?.isIntact) continue;
    const change =
      stamp?.origin === 'signed'
        ? `differs from the file that was signed at ${new Date(stamp.atMs).toISOString()}`
        : 'was changed by hand';
    warnings.push(
      `Warning: ${path} ${change}, and the invitation passes that on ("tserf operators" compares it with the other members)`,
    );
  }
  return warnings;
}

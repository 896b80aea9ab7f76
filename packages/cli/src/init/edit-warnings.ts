import { readFile } from 'node:fs/promises';
import type { AgentConfig } from '@tserf/agent';
import { readStamp } from '@tserf/signing';

/**
 * Warns about each trust file in an invitation that was modified after a signed change or `tserf
 * init` wrote it. An intruder can forge the stamp that this relies on, so only the fingerprints
 * printed by the new machine are proof.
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
      `Warning: ${path} ${change}, and the invitation includes those changes (run "tserf operators" to compare the file with the copies on other members)`,
    );
  }
  return warnings;
}

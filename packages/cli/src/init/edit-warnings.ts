import { readFile } from 'node:fs/promises';
import type { AgentConfig } from '@tserf/agent';
import { readStamp } from '@tserf/signing';

/**
 * Warns about each trust file in an invitation that was modified after it was written by a signed
 * change or by `tserf init`. This check relies on a stamp that an intruder could forge, so the only
 * reliable check is to compare the fingerprints that the new machine prints.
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

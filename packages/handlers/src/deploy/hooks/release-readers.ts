import { chmod, stat } from 'node:fs/promises';
import { runCommand } from '@tserf/agent/plugin';
import { StepError } from '@tserf/rollout';
import { everyone, groupOf } from '../app/readers.js';

const chgrpLimitMs = 30_000;

/** Sets who can enter a release of an app with `dir`. The files in it keep their modes. */
export async function setReaders(dir: string, readers: string, signal: AbortSignal): Promise<void> {
  const group = groupOf(readers);
  if (group !== undefined)
    await runCommand(['chgrp', group, dir], { signal, timeoutMs: chgrpLimitMs }).catch((cause) => {
      signal.throwIfAborted();
      const problem = `cannot let the group ${group} in 'readable_by' read the release`;
      const remedy = "it must exist, and the agent's user must be in it since the agent started";
      throw new StepError(`${problem}: ${remedy}`, cause.output, { cause });
    });
  const mode = readers === everyone ? 0o755 : group === undefined ? 0o700 : 0o750;
  // The directory may have inherited the setgid bit.
  await chmod(dir, ((await stat(dir)).mode & 0o2000) | mode);
}

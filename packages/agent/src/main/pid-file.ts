import { readFile, rm, writeFile } from 'node:fs/promises';
import { systemErrorText } from '@tserf/core/internal';
import { AgentStartError } from '../system/start-error.js';

/** Writes the process ID to a file, for init scripts and monitoring tools. */
export async function writePidFile(path: string): Promise<void> {
  try {
    await writeFile(path, `${process.pid}\n`);
  } catch (cause) {
    const message = `Error writing PID file: open ${path}: ${systemErrorText(cause)}`;
    const remedy = 'choose a file in an existing directory that this user can write to';
    throw new AgentStartError('PID_FILE_FAILED', message, { cause, remedy });
  }
}

/** Removes the PID file, unless another process has overwritten it. */
export async function removePidFile(path: string): Promise<void> {
  const pid = await readFile(path, 'utf8').catch(() => '');
  // Ignore errors, because the agent is exiting and the next one will overwrite the file.
  if (Number(pid) === process.pid) await rm(path).catch(() => undefined);
}

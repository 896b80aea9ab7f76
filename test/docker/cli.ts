import { runInProcess } from '../harness/in-process.ts';
import { expectNoPlaceholders, startChecked } from '../harness/placeholders.ts';
import type { Finished, Running } from '../harness/processes.ts';

/** Runs `tserf docker` with these arguments until it exits. */
export async function cli(...args: readonly string[]): Promise<Finished> {
  const finished = await runInProcess(['docker', ...args], process.env);
  expectNoPlaceholders(finished.stdout, finished.stderr);
  return finished;
}

/** Starts `tserf docker` with these arguments. */
export function start(...args: readonly string[]): Running {
  return startChecked('docker', ...args);
}

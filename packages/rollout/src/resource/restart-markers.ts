// See docs/internals/protocol/rollouts.md, "Interrupted steps".

import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDir } from '@tserf/agent/experimental';
import { type CommandOptions, runCommand } from '@tserf/agent/plugin';
import { sha256Of } from '../manifest/manifest.js';
import type { StepContext } from './resource.js';

/** The empty files with which the commands of one change announce that they restart the agent. */
export interface RestartMarkers {
  pathOf(command: string): string;
  count(): Promise<number>;
  clear(): Promise<void>;
}

/**
 * Like `runCommand`, for a step's command. In `start`, the command may restart the agent if it first
 * creates the file `$TSERF_RESTART_MARKER`, as `tserf unit restart` does. It is then skipped when the
 * step resumes.
 */
export async function runStepCommand(
  command: string,
  { signal, restartMarkerOf }: Pick<StepContext, 'signal' | 'restartMarkerOf'>,
  options: Omit<CommandOptions, 'signal'>,
): Promise<string> {
  const marker = restartMarkerOf?.(JSON.stringify([command, options.file]));
  if (marker !== undefined && existsSync(marker)) return '';
  const environment = { ...options.environment, TSERF_RESTART_MARKER: marker ?? '' };
  return runCommand(command, { ...options, environment, signal });
}

export function restartMarkersIn(dir: string, resource: string): RestartMarkers {
  const prefix = `restart-${sha256Of(resource)}-`;
  const names = async () => (await readdir(dir)).filter((name) => name.startsWith(prefix));
  return {
    pathOf: (command) => join(dir, prefix + sha256Of(command)),
    count: async () => (await names()).length,
    async clear() {
      for (const name of await names()) {
        await rm(join(dir, name));
        await syncDir(dir);
      }
    },
  };
}

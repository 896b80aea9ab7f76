import { readFile } from 'node:fs/promises';
import { unlessMissing } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { addressOf, type BackEnd } from '../shared/pool/back-ends.js';
import type { PoolTarget } from '../shared/pool/pool-keeper.js';
import { sharedRead } from '../shared/shared-read.js';
import { isRunning } from './is-running.js';

export const usualPidFile = '/run/nginx.pid';

const namesProcess = sharedRead(async (pidFile: string) =>
  isRunning(Number(await unlessMissing(readFile(pidFile, 'utf8')))),
);

/** Adds the little that is known about nginx: whether it runs, and which servers it was given. */
export function observeNginx(
  target: PoolTarget,
  pidFile: string | undefined,
  whyFixed: () => Promise<string | undefined>,
): PoolTarget {
  const path = pidFile ?? usualPidFile;
  // The lack of the usual file proves nothing, because nginx may keep its own elsewhere.
  let isPathKnown = pidFile !== undefined;
  /** Undefined after a failed update. */
  let loaded: readonly BackEnd[] | undefined = [];

  return {
    ...target,
    async apply(backEnds, signal) {
      try {
        const hasChanged = await target.apply(backEnds, signal);
        loaded = backEnds;
        return hasChanged;
      } catch (error) {
        loaded = undefined;
        throw error;
      }
    },
    async read() {
      const isAlive = await namesProcess(path);
      isPathKnown ||= isAlive;
      if (!isPathKnown)
        throw new TserfError('FAILED', `${path} names no process (start nginx, or set 'pid')`);
      if (!isAlive) return { state: 'down', reason: `${path} names no process` };
      if (loaded === undefined) throw new TserfError('FAILED', 'the last update failed');
      const servers = new Map(loaded.map((each) => [addressOf(each), { state: 'used' } as const]));
      return { state: 'up', servers, whyFixed: await whyFixed() };
    },
  };
}

import { createHash, randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import type { Aws } from '../api/client.js';
import { tagKeys } from '../api/tags.js';
import { listInstances } from '../instances/find.js';
import type { Instance } from '../instances/instance.js';
import type { LaunchSettings } from './plan.js';

/**
 * Creates a client token that identifies the launch settings and this process. EC2 allows up to 64
 * characters.
 */
export function newToken(settings: LaunchSettings): string {
  return `${digest(settings)}-${process.pid}-${randomBytes(8).toString('hex')}`;
}

/** Hashes the settings and the host name, since process IDs are only meaningful on one machine. */
function digest(settings: LaunchSettings): string {
  const text = JSON.stringify([hostname(), { ...settings, tags: [...(settings.tags ?? [])] }]);
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/**
 * Finds the instances of an unfinished launch with the same settings whose process was killed on
 * this machine. Launches that are still running are ignored.
 */
export async function findKilledLaunch(
  aws: Pick<Aws, 'ec2'>,
  settings: LaunchSettings,
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  const { cluster, count } = settings;
  const started = await listInstances(aws, { cluster, states: ['pending', 'running'] }, signal);
  const runs = new Map<string, Instance[]>();
  for (const instance of started) {
    const run = instance.tags.get(tagKeys.run) ?? '';
    const [settingsOfRun, pid] = run.split('-');
    if (settingsOfRun !== digest(settings) || instance.tags.has(tagKeys.launched)) continue;
    if (!isRunning(Number(pid))) runs.set(run, [...(runs.get(run) ?? []), instance]);
  }
  // Only resume a launch that still has all its instances. If some have been terminated, someone
  // has already cleaned up after that launch.
  return [...runs.values()].find((instances) => instances.length === count) ?? [];
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

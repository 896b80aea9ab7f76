import { createHash, randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import type { Aws } from '../api/client.js';
import { tagKeys } from '../api/tags.js';
import { listInstances } from '../instances/find.js';
import type { Instance } from '../instances/instance.js';
import type { LaunchSettings } from './plan.js';

/** A token that tells which launch it belongs to, and which process runs it. EC2 allows 64 characters. */
export function newToken(settings: LaunchSettings): string {
  return `${digest(settings)}-${process.pid}-${randomBytes(8).toString('hex')}`;
}

/** The same for the same settings on the same machine: process IDs of another machine mean nothing here. */
function digest(settings: LaunchSettings): string {
  const text = JSON.stringify([hostname(), { ...settings, tags: [...(settings.tags ?? [])] }]);
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/**
 * Finds the instances of a launch with the same settings that was killed on this machine before its end. A launch that still
 * runs keeps its instances for itself.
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
  // If some of them have ended since then, somebody has taken care of the rest.
  return [...runs.values()].find((instances) => instances.length === count) ?? [];
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // Processes of other users cannot get signals.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

import { readFile } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Usage } from './disk.js';

/**
 * File layout of the memory controller in each cgroup version. `statPrefix` marks the `memory.stat`
 * fields that include child groups.
 */
const layouts = {
  v1: {
    mount: 'sys/fs/cgroup/memory',
    limit: 'memory.limit_in_bytes',
    usage: 'memory.usage_in_bytes',
    statPrefix: 'total_',
  },
  v2: { mount: 'sys/fs/cgroup', limit: 'memory.max', usage: 'memory.current', statPrefix: '' },
};

/**
 * Matches the agent's own systemd unit, whose limit is ignored because it doesn't apply to the
 * machine's other services.
 */
const agentUnit = /\/tserf(@[^/]*)?\.service$/;

/**
 * Reads the memory usage of the enclosing cgroup with the lowest limit, such as the container's.
 * The page cache doesn't count.
 *
 * @param root The directory that contains `proc` and `sys`.
 * @returns Undefined if no limit is below `machineBytes`.
 */
export async function cgroupMemory(machineBytes: number, root = '/'): Promise<Usage | undefined> {
  const read = (...path: string[]) => readFile(posix.join(root, ...path), 'utf8').catch(() => '');
  const membership = await read('proc/self/cgroup');
  const v1Group = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(membership)?.[1];
  const own = v1Group ?? /^0::(.*)$/m.exec(membership)?.[1];
  if (own === undefined) return undefined;
  const { mount, limit, usage, statPrefix } = v1Group === undefined ? layouts.v2 : layouts.v1;

  let tightest: { readonly group: string; readonly total: number } | undefined;
  // A container may have its own cgroup mounted as the root, in which case the deeper paths don't
  // exist.
  for (const group of withAncestors(own).filter((each) => !agentUnit.test(each))) {
    const total = Number.parseInt(await read(mount, group, limit), 10);
    if (total < machineBytes && total <= (tightest?.total ?? total)) tightest = { group, total };
  }
  if (tightest === undefined) return undefined;

  const { group, total } = tightest;
  const charged = Number.parseInt(await read(mount, group, usage), 10);
  if (Number.isNaN(charged)) return undefined;
  const stat = await read(mount, group, 'memory.stat');
  const figure = (name: string) =>
    Number(new RegExp(`^${statPrefix}${name} (\\d+)`, 'm').exec(stat)?.[1] ?? 0);
  return { used: Math.max(0, charged - figure('inactive_file') - figure('active_file')), total };
}

function withAncestors(group: string): string[] {
  const parent = posix.dirname(group);
  return parent === group ? [group] : [group, ...withAncestors(parent)];
}

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupMemory } from '../../src/system/cgroup.js';

/** Measures memory on a 10,000-byte machine with these files under `/sys/fs/cgroup`. */
function memoryWith(membership: string, files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'tserf-cgroup-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${text}\n`);
  };
  write(join(root, 'proc/self/cgroup'), membership);
  for (const [path, text] of Object.entries(files)) write(join(root, 'sys/fs/cgroup', path), text);
  return cgroupMemory(10_000, root);
}

test('in a container, the limit is the total, and the page cache does not count as used', async () => {
  const memory = await memoryWith('0::/', {
    'memory.max': '512',
    'memory.current': '400',
    'memory.stat': 'anon 100\ninactive_file 200\nactive_file 100',
  });

  expect(memory).toEqual({ used: 100, total: 512 });
});

test('the lowest limit among the enclosing cgroups applies', async () => {
  const memory = await memoryWith('0::/pods/pod/container', {
    'pods/memory.max': '9000',
    'pods/pod/memory.max': '512',
    'pods/pod/memory.current': '300',
    'pods/pod/container/memory.max': 'max',
  });

  expect(memory).toEqual({ used: 300, total: 512 });
});

test('a container with cgroup v1 has its group mounted as the root', async () => {
  const memory = await memoryWith('5:cpu:/other\n4:memory:/docker/abc\n0::/', {
    'memory/memory.limit_in_bytes': '512',
    'memory/memory.usage_in_bytes': '400',
    'memory/memory.stat': 'inactive_file 1\ntotal_inactive_file 200\ntotal_active_file 50',
  });

  expect(memory).toEqual({ used: 150, total: 512 });
});

test.each([
  ['a limit beyond the machine', '', '20000'],
  ["the agent's own unit", 'system.slice/tserf.service', '512'],
])('%s does not count', async (_, group, limit) => {
  const files = { [`${group}/memory.max`]: limit, [`${group}/memory.current`]: '1' };

  expect(await memoryWith(`0::/${group}`, files)).toBeUndefined();
});

// @module-tag nightly
// @module-tag needs/bindfs
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { call, tserf } from '../../harness/agents.ts';
import { eventually } from '../../harness/eventually.ts';
import { Running } from '../../harness/processes.ts';
import { generous, Site } from '../../harness/site.ts';

/**
 * The network disk is a FUSE file system. While its process is suspended, every system call on it
 * blocks, as with NFS.
 */

const site = new Site();
const dir = mkdtempSync(join(tmpdir(), 'tserf-disk-'));
const server = join(dir, 'server');
const mounted = join(site.dir, 'web-1', 'shop');
let disk: Running;

afterAll(async () => {
  disk.signal('SIGKILL');
  spawnSync('umount', ['--lazy', mounted]);
  await site.tearDown();
  rmSync(dir, { recursive: true });
});

test('a hung disk affects only the apps, files and scripts on it, until it recovers', async () => {
  for (const path of [server, mounted]) mkdirSync(path, { recursive: true });
  writeFileSync(join(server, 'script'), '#!/bin/sh\n', { mode: 0o755 });
  disk = new Running('bindfs', ['-f', server, mounted]);
  await eventually(() => expect(readdirSync(mounted), disk.stderr).toEqual(['script']), generous);
  await site.start(['web-1'], {
    files: [{ path: '/shop/*.conf' }, { path: '/local.conf' }],
    handlers: [
      { script: [join(mounted, 'script')], on: 'user:go' },
      { use: '@tserf/handlers/uptime', with: { checks: { other: 'true' } } },
    ],
  });
  const run = (...args: string[]) => site.run('web-1', ...args);
  await site.deploy('web-1', '1');
  // Push more files than there are threads in the Node.js thread pool.
  for (const name of 'abcde') await site.push('web-1', `/shop/${name}.conf`, name);
  const complaints = (said: unknown) =>
    JSON.stringify(said).match(/disk containing \S+ is not responding/g);

  disk.signal('SIGSTOP');

  // On a busy machine, the first diagnosis may take longer than `status` waits for a node.
  await eventually(async () => {
    expect(complaints(await run('push', 'status'))).toHaveLength(5);
    expect(complaints(await run('deploy', 'status'))).toHaveLength(1);
  }, generous);
  expect(complaints(await run('deploy', 'shop', '2', site.writeRelease('2')))).not.toBeNull();
  await call(tserf, 'event', '-coalesce=false', `-rpc-addr=${site.agent('web-1').rpc}`, 'go');
  await eventually(
    () => expect(site.agent('web-1').process.stdout).toContain('script is not responding'),
    generous,
  );
  await site.push('web-1', '/local.conf', 'works');
  expect(readFileSync(join(site.dir, 'web-1', 'local.conf'), 'utf8')).toBe('works');
  const up = ['other', 'shop'].map((service) => ({ service, state: 'up' }));
  const warning = { state: 'warning', reason: expect.stringContaining('is not responding') };
  await eventually(
    async () => expect((await run('uptime')).result).toMatchObject([...up, warning, warning]),
    generous,
  );

  disk.signal('SIGCONT');

  await eventually(async () => expect((await run('deploy', 'status')).code).toBe(0), generous);
  await site.deploy('web-1', '3');
}, 300_000);

test('a disk that dies while an old release is deleted does not block other disks', async () => {
  const old = join(server, 'releases', '.tserf-old-0');
  mkdirSync(old);
  for (let file = 0; file < 5_000; file += 1) writeFileSync(join(old, `${file}`), '');
  const watcher = watch(old);
  const deploy = site.run('web-1', 'deploy', 'shop', '4', site.writeRelease('4'));
  await once(watcher, 'change');

  disk.signal('SIGSTOP');

  watcher.close();
  await site.push('web-1', '/local.conf', 'still works');
  expect(JSON.stringify(await deploy)).toMatch(/disk containing \S+ is not responding/);

  disk.signal('SIGCONT');

  await eventually(() => expect(existsSync(old)).toBe(false), generous);
}, 300_000);

// @module-tag nightly
// @module-tag needs/loop-disks
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { type FileSystem, fileSystems, LoopDisk } from './loop-disk.ts';
import { Target } from './target.ts';
import { readTree, shell, writeTree } from './trees.ts';

/*
 * The tests inspect the disk before restarting the agent, because its repairs would hide data lost
 * in a power failure.
 */

/** A file that spans several chunks and is identical in all releases. */
const video = randomBytes(2_500_000);

describe.each(fileSystems)('on %s', (fileSystem) => {
  const tags = fileSystem === 'ext4' ? [] : ['nightly'];

  test('releases, their stored copies and the state survive a power loss after each command', {
    tags,
  }, async () => {
    const { target, cutPower } = await startOnDisks(fileSystem, { before: 'cp index.html built' });
    const sources = { 1: writeRelease(target, '1'), 2: writeRelease(target, '2') };
    const installed = (version: 1 | 2) => {
      const tree = readTree(sources[version]);
      return { ...tree, built: tree['index.html'] };
    };

    await target.change('deploy', 'shop', '1', sources[1]);
    await cutPower();
    expect(readTree(target.current)).toEqual(installed(1));
    await target.start();
    expect(await target.verified('deploy')).toMatch(/web-1 +1$/m);

    await target.change('deploy', 'shop', '2', sources[2]);
    await cutPower();
    expect(readTree(target.current)).toEqual(installed(2));
    expect(readTree(join(target.appDir, 'releases', '1'))).toEqual(installed(1));
    await target.start();
    expect(await target.verified('deploy')).toMatch(/web-1 +2$/m);
    expect((await target.ask('history')).stdout).toMatch(/shop 2 .*succeeded/);

    // Now only the content store has these files.
    await shell(target.appDir, 'rm -r releases/*/index.html releases/*/assets; sync -f .');
    await target.change('deploy', 'shop', '2');
    await cutPower();
    expect(readTree(target.current)).toEqual(installed(2));
    await target.start();

    await target.change('deploy', 'rollback', 'shop', '1');
    await cutPower();
    expect(readTree(target.current)).toEqual(installed(1));
    await target.start();
    expect(await target.verified('deploy')).toMatch(/web-1 +1$/m);
  });

  test('a release without hooks survives a power loss, and is repaired if it was corrupted', {
    tags,
  }, async () => {
    const { target, cutPower } = await startOnDisks(fileSystem);
    const source = writeRelease(target, '1');
    await target.change('deploy', 'shop', '1', source);
    await cutPower();
    expect(readTree(target.current)).toEqual(readTree(source));

    await shell(
      target.current,
      ': > assets/video; echo 7 > index.html; chmod -x bin/start; rm home',
    );
    await target.start();

    const isRepaired = async () => {
      expect(readTree(target.current)).toEqual(readTree(source));
      await target.verified('deploy');
    };
    await eventually(isRepaired, { withinMs: 120_000, everyMs: 500 });

    // A release with many files is synced in another way.
    const pages = Array.from({ length: 60 }, (_, page) => [`pages/${page}`, `${page}`]);
    const larger = writeTree(writeRelease(target, '2'), Object.fromEntries(pages));
    await target.change('deploy', 'shop', '2', larger);
    await cutPower();
    expect(readTree(target.current)).toEqual(readTree(larger));
  });

  test('pushed files, their removal and their earlier versions survive a power loss after each command', async () => {
    const { target, cutPower } = await startOnDisks(fileSystem);
    const etc = join(target.rootDir, 'etc');
    await shell(target.rootDir, 'mkdir etc; sync -f .');
    const survives = async (dir: string, tree: object) => {
      await cutPower();
      expect(readTree(dir)).toEqual(tree);
      await target.start();
      await target.verified('push');
    };

    const pushMotd = async (motd: string) => {
      const dir = writeTree(target.path(motd), { motd });
      await target.change('push', join(dir, 'motd'), '-path=/etc/motd');
      await survives(etc, readTree(dir));
    };
    await pushMotd('new');
    await pushMotd('replaced');

    const first = writeTree(target.path('first'), { main: '1', 'sites/a': 'a', 'sites/b': 'b' });
    const pushed = await target.change('push', first, '-path=/etc/web', '-format=json');
    await survives(join(etc, 'web'), readTree(first));
    const second = writeTree(target.path('second'), { main: '1', 'sites/a': 'a' });
    await target.change('push', second, '-path=/etc/web');
    await survives(join(etc, 'web'), readTree(second));
    await target.change('push', 'rollback', '/etc/web/', JSON.parse(pushed.stdout).version);
    expect(readTree(join(etc, 'web'))).toEqual(readTree(first));
  });

  test('a commit and a rollback work on full disks, and survive a power loss', async () => {
    const health = {
      command: 'if [ -e waits ] && [ ! -e ../../go ]; then touch ../../checked; exit 1; fi',
    };
    const app = { health, health_timeout: '2m', healthy_for: '0s', shared: ['uploads'] };
    const { target, dataDisk, rootDisk, cutPower } = await startOnDisks(fileSystem, app);
    const expectDurable = async (version: string) => {
      await cutPower();
      await target.start();
      expect(await target.verified('deploy')).toMatch(new RegExp(`web-1 +${version}$`, 'm'));
      expect(readFileSync(join(target.current, 'index.html'), 'utf8')).toBe(`${version}\n`);
    };
    await target.change('deploy', 'shop', '1', writeRelease(target, '1'));
    const deploying = target.change(
      'deploy',
      'shop',
      '2',
      writeTree(writeRelease(target, '2'), { waits: '' }),
    );
    await eventually(() => expect(existsSync(join(target.appDir, 'checked'))).toBe(true), {
      withinMs: 60_000,
    });

    dataDisk.fillCompletely();
    writeFileSync(join(target.appDir, 'go'), '');
    await deploying;
    await expectDurable('2');

    for (const disk of [dataDisk, rootDisk]) disk.fillCompletely();
    await target.change('deploy', 'rollback', 'shop', '1');
    await expectDurable('1');
  });

  test('a full disk fails a deploy or push with an error that gives the location, and changes nothing', {
    tags,
  }, async () => {
    const { target, dataDisk, rootDisk } = await startOnDisks(fileSystem);
    const etc = writeTree(join(target.rootDir, 'etc'), { motd: 'original' });
    await target.change('deploy', 'shop', '1', writeRelease(target, '1'));
    const files = () => [target.current, join(target.appDir, 'releases'), etc].map(readTree);
    const before = files();
    const source = writeTree(writeRelease(target, '2'), { 'assets/large': randomBytes(8e6) });
    const failureOf = async (...args: string[]) => {
      const { code, stdout, stderr } = await target.attempt(...args);
      expect(code, stdout + stderr).toBe(1);
      expect(files()).toEqual(before);
      expect(stdout + stderr).toMatch(/no space left|is full/i);
      return stdout + stderr;
    };

    const freeData = dataDisk.fill(5e6);
    expect(await failureOf('deploy', 'shop', '2', source)).toContain(target.dataDir);
    freeData();

    const freeRoot = rootDisk.fill(5e6);
    expect(await failureOf('deploy', 'shop', '2', source)).toContain('assets/large');
    const large = join(source, 'assets/large');
    expect(await failureOf('push', large, '-path=/etc/motd')).toContain(`cannot write ${etc}/motd`);
    expect(await target.verified('deploy')).toMatch(/web-1 +1$/m);
    freeRoot();

    await target.change('deploy', 'shop', '2', source);
    expect(readTree(target.current)).toEqual(readTree(source));
  });
});

test('a deploy is rolled back if the disk fills up during its switch, and stays so after a power loss', async () => {
  const after = `
    echo $DEPLOY_VERSION >> ../../started
    while [ -e ../../hold ] && kill -0 $PPID; do sleep 0.1; done`;
  const { target, dataDisk, cutPower } = await startOnDisks('ext4', { after });
  const first = writeRelease(target, '1');
  await target.change('deploy', 'shop', '1', first);
  const started = join(target.appDir, 'started');
  const hold = join(target.appDir, 'hold');
  writeFileSync(hold, '');
  const deploying = target.attempt('deploy', 'shop', '2', writeRelease(target, '2'));
  await eventually(() => expect(readFileSync(started, 'utf8')).toContain('2'), {
    withinMs: 60_000,
  });
  const free = dataDisk.fillCompletely();
  rmSync(hold);
  const { code, stdout, stderr } = await deploying;
  expect(code, stdout + stderr).toBe(1);
  expect(stdout + stderr).toContain('rolled back to 1');

  await cutPower();
  free();
  writeFileSync(started, '');
  await target.start();

  await eventually(async () => expect(await target.verified('deploy')).toMatch(/web-1 +1$/m), {
    withinMs: 90_000,
    everyMs: 1_000,
  });
  expect(readTree(target.current)).toEqual(readTree(first));
  expect(readFileSync(started, 'utf8')).not.toContain('2');
});

test('on xfs, unchanged files are reflinks, and writing to one release does not change another', async () => {
  const { target } = await startOnDisks('xfs');
  const first = writeRelease(target, '1');
  await target.change('deploy', 'shop', '1', first);
  await target.change('deploy', 'shop', '2', writeRelease(target, '2'));

  const extentsOf = (path: string) => shell(target.current, `filefrag -v ${path}`);
  expect(await extentsOf('assets/video')).toContain('shared');
  expect(await extentsOf('index.html')).not.toContain('shared');

  writeFileSync(join(target.current, 'assets/video'), 'overwritten', { flag: 'r+' });
  chmodSync(join(target.current, 'bin/start'), 0o644);
  expect(readTree(join(target.appDir, 'releases', '1'))).toEqual(readTree(first));

  // A reflink of the damaged file must not get into the next release.
  const third = writeRelease(target, '3');
  await target.change('deploy', 'shop', '3', third);
  expect(readTree(target.current)).toEqual(readTree(third));
});

/**
 * Starts a target with its state on a separate disk. On a shared disk, syncing the state would also
 * commit the journal for the releases and files.
 */
async function startOnDisks(fileSystem: FileSystem, app: object = {}) {
  const target = new Target(app);
  const disks: LoopDisk[] = [];
  onTestFinished(async () => {
    await target.kill();
    for (const disk of disks) disk.unmount();
    await target.close();
  });
  const mountAt = (dir: string) => {
    const disk = new LoopDisk(fileSystem, dir);
    disks.push(disk);
    return disk;
  };
  const dataDisk = mountAt(target.dataDir);
  const rootDisk = mountAt(target.rootDir);
  const cutPower = async () => {
    await target.kill();
    for (const disk of disks) disk.cutPower();
    for (const disk of disks) disk.restorePower();
  };
  await target.start();
  return { target, dataDisk, rootDisk, cutPower };
}

function writeRelease(target: Target, version: string): string {
  const dir = writeTree(target.path(`release-${version}`), {
    'index.html': `${version}\n`,
    'assets/video': video,
    'bin/start': '#!/bin/sh\n',
  });
  chmodSync(join(dir, 'bin/start'), 0o755);
  mkdirSync(join(dir, 'cache'));
  symlinkSync('index.html', join(dir, 'home'));
  return dir;
}

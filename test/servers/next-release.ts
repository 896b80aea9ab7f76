import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { root } from '../harness/pages.ts';
import { run } from '../harness/processes.ts';
import { signRelease } from '../harness/release-key.ts';

/* A stand-in for the next minor release: this build's server package, with a few patches. */

export const thisVersion: string = JSON.parse(
  readFileSync(join(root, 'packages/cli/package.json'), 'utf8'),
).version;

const [major, minor] = thisVersion.split('.');

export const nextVersion = `${major}.${Number(minor) + 1}.0`;

/** A line of configuration that only the next release accepts. */
export const nextOption = 'next_option: 5s';

/** The next release records a deploy of this version with a result that this one doesn't know. */
export const novelty = { version: 'novel', result: 'verified' };

interface Patch {
  /** Relative to `node_modules`. Exactly one place in the directory's scripts must match. */
  readonly dir: string;
  readonly pattern: RegExp;
  readonly replacement: string;
}

const patches: readonly Patch[] = [
  {
    dir: '@tserf/agent/dist/bundle',
    pattern: /shutdown_grace: \{\s+field:/g,
    replacement:
      "next_option: { field: 'nextMs', type: 'duration', default: '1s', isOwn: true, about: '' }, $&",
  },
  {
    dir: '@tserf/rollout/dist/protocol',
    pattern: /result: [\w.]+\(\s*\[(?=\s*'succeeded',\s+'incomplete')/g,
    replacement: `nextField: z.string().optional(), $& '${novelty.result}',`,
  },
  {
    dir: '@tserf/rollout/dist/coordinator',
    pattern: /(?<=endedMs,\s+)result,/g,
    replacement: `nextField: 'next', result: version === '${novelty.version}' ? '${novelty.result}' : result,`,
  },
];

/** Turns a release's .deb into a signed release in the subdirectory `next`, with a .deb and a .tar.gz. */
export async function buildNextRelease(releaseDir: string): Promise<void> {
  const dir = join(releaseDir, 'next');
  const unpacked = join(dir, 'unpacked');
  const deb = `tserf-${process.arch}.deb`;
  const archive = `tserf-${process.arch}.tar.gz`;
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir);
  await shell(dir, `dpkg-deb --raw-extract ../${deb} unpacked; rm unpacked/DEBIAN/md5sums`);

  const modules = join(unpacked, 'usr/lib/tserf/node_modules');
  const packages = readdirSync(join(modules, '@tserf')).map((name) => `@tserf/${name}`);
  for (const name of ['tserf', ...packages]) {
    const path = join(modules, name, 'package.json');
    replaceOnce([path], /(?<="version": ")[^"]+/g, nextVersion);
    const pins = /(?<="@tserf\/[\w-]+": ")[^"]+/g;
    writeFileSync(path, readFileSync(path, 'utf8').replace(pins, nextVersion));
  }
  replaceOnce([join(unpacked, 'DEBIAN/control')], /(?<=^Version: ).*/gm, nextVersion);
  for (const { dir, pattern, replacement } of patches) {
    const scripts = readdirSync(join(modules, dir)).filter((name) => name.endsWith('.js'));
    const paths = scripts.map((name) => join(modules, dir, name));
    replaceOnce(paths, pattern, replacement);
  }

  await shell(
    dir,
    `dpkg-deb -Znone --root-owner-group --build unpacked ${deb}
    tar -cf ${archive} -I 'gzip -1' --owner=0 --group=0 -C unpacked/usr/lib tserf
    rm -r unpacked`,
  );
  const hashOf = (name: string) =>
    createHash('sha256')
      .update(readFileSync(join(dir, name)))
      .digest('hex');
  const checksums = [deb, archive].map((name) => `${hashOf(name)}  ${name}\n`);
  writeFileSync(join(dir, 'SHA256SUMS'), checksums.join(''));
  writeFileSync(join(dir, 'test-key.pem'), signRelease(dir));
}

function replaceOnce(paths: readonly string[], pattern: RegExp, replacement: string): void {
  const found = paths.flatMap((path) =>
    Array.from(readFileSync(path, 'utf8').matchAll(pattern), () => path),
  );
  const [path] = found;
  if (path === undefined || found.length > 1)
    throw new Error(`${pattern} matches ${found.length} times instead of once: update the patch`);
  writeFileSync(path, readFileSync(path, 'utf8').replace(pattern, replacement));
}

async function shell(dir: string, script: string): Promise<void> {
  const { code, stderr } = await run('sh', ['-ec', `cd "$0"; ${script}`, dir]);
  expect(code, stderr).toBe(0);
}

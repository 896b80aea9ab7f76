// @module-tag nightly
// @module-tag needs/debian-servers
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { recordIo } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { findPackage } from '../../packages/cli/src/setup/server-package.ts';
import { root } from '../../tools/build/setup.mjs';

// The servers of other tests use the package for this machine.
const [kind, architecture] = process.arch === 'x64' ? ['arm64.deb', 'arm64'] : ['x64.deb', 'amd64'];

test("in a clone, `tserf setup` builds the package for a server's architecture", async () => {
  rmSync(join(root, '.cache/packages', kind), { recursive: true, force: true });
  const io = { ...recordIo().io, env: process.env };

  const found = await findPackage(kind, undefined, { io, cliDir: join(root, 'packages/cli') });

  const field = execFileSync('dpkg-deb', ['--field', found?.source ?? '', 'Architecture']);
  expect(String(field).trim()).toBe(architecture);
});

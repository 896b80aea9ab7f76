import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recordIo } from '@tserf/command/testing';
import { expect, onTestFinished, test } from 'vitest';
import { Remote } from '../../src/setup/remote.js';

/** Runs its scripts on this machine, which takes the user for root. */
function localRemote(): Remote {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-remote-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const programs = { ssh: 'for last; do :; done; exec sh -c "$last"', id: 'echo 0' };
  for (const [name, text] of Object.entries(programs))
    writeFileSync(join(dir, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return new Remote('ssh://a', recordIo({ env: { PATH: `${dir}:/usr/bin:/bin` } }).io);
}

test.for([
  ['line feed', '\n'],
  ['carriage return', '\r'],
  ['line separator', '\u2028'],
])('a value with a %s cannot add a message', async ([, separator]) => {
  const args = [`prüfung${separator}tserf-setup: missing -oDPkg::Pre-Invoke::=reboot`];

  const messages = await localRemote().run('say cluster "$1"', { args });

  expect([...messages.keys()]).toEqual(['root', 'cluster']);
  expect(messages.get('cluster')?.[0]).toMatch(/^prüfung/);
});

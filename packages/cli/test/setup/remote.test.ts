// @module-tag ci
// @module-tag needs/shells
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recordIo } from '@tserf/command/testing';
import { expect, onTestFinished, test } from 'vitest';
import { Remote } from '../../src/setup/remote.js';

/** Runs its scripts on this machine, which takes the user for root. */
function localRemote(loginShell = 'sh'): Remote {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-remote-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const programs = { ssh: `for last; do :; done; exec ${loginShell} -c "$last"`, id: 'echo 0' };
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

test("a failed script's output has no carriage returns", async () => {
  const failing = localRemote().run(String.raw`printf '50%%\r100%%\r\nno space\r\n'; exit 1`);

  await expect(failing).rejects.toThrow(/\n50%\n100%\nno space$/);
});

test.for(['bash', 'zsh', 'fish', 'tcsh'])('the login shell can be %s', async (shell) => {
  const word = String.raw`it's !urgent, \\ \n \c %s "$HOME" ü`;
  const remote = localRemote(shell);

  const messages = await remote.run('say word "$1"\nsay input "$(cat)"', {
    args: [word],
    input: 'package',
  });

  expect(Object.fromEntries(messages)).toEqual({ root: ['yes'], word: [word], input: ['package'] });
  await expect(remote.run('exit 3')).rejects.toThrow('a command failed with 3');
});

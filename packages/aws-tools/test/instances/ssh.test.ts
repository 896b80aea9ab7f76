import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { instanceOf } from '../../src/instances/instance.js';
import { sshArguments } from '../../src/instances/ssh.js';

const running = instanceOf({
  InstanceId: 'i-0123456789abcdef0',
  State: { Name: 'running' },
  PublicIpAddress: '192.0.2.7',
  PrivateIpAddress: '10.0.0.7',
});

test('ssh knows an instance by its ID, because its address may have belonged to another', () => {
  const line = sshArguments(running, { command: ['uptime', '-p'] }).join(' ');

  expect(line).toContain('HostKeyAlias=i-0123456789abcdef0');
  expect(line).toMatch(/ -- ubuntu@192\.0\.2\.7 uptime -p$/);
});

test('an instance without a public address is reached by its private one', () => {
  const args = sshArguments({ ...running, publicAddress: undefined }, { user: 'admin' });

  expect(args.at(-1)).toBe('admin@10.0.0.7');
});

test('an instance that has stopped is not dialled at its private address', () => {
  const stopped = { ...running, state: 'stopped', publicAddress: undefined };

  expect(() => sshArguments(stopped, {})).toThrow('i-0123456789abcdef0 is stopped');
});

test('a key file that others may read is refused', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tserf-key-'));
  const identityFile = join(folder, 'key');
  writeFileSync(identityFile, '');

  chmodSync(identityFile, 0o644);
  expect(() => sshArguments(running, { identityFile })).toThrow(`others may read`);
  chmodSync(identityFile, 0o600);
  expect(sshArguments(running, { identityFile })).toContain(identityFile);
  rmSync(folder, { recursive: true });
});

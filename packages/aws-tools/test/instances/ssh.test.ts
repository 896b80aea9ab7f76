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

test('ssh stores host keys by instance ID, because addresses are reused', () => {
  const line = sshArguments(running, { command: ['uptime', '-p'] }).join(' ');

  expect(line).toContain('HostKeyAlias=i-0123456789abcdef0');
  expect(line).toMatch(/ -- ubuntu@192\.0\.2\.7 uptime -p$/);
});

test('uses the private address of an instance that has no public one', () => {
  const args = sshArguments({ ...running, publicAddress: undefined }, { user: 'admin' });

  expect(args.at(-1)).toBe('admin@10.0.0.7');
});

test('does not connect to the private address of a stopped instance', () => {
  const stopped = { ...running, state: 'stopped', publicAddress: undefined };

  expect(() => sshArguments(stopped, {})).toThrow('i-0123456789abcdef0 is stopped');
});

test('a key file that other users can read is rejected', () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-key-'));
  const identityFile = join(dir, 'key');
  writeFileSync(identityFile, '');

  chmodSync(identityFile, 0o644);
  expect(() => sshArguments(running, { identityFile })).toThrow(`other users can read`);
  chmodSync(identityFile, 0o600);
  expect(sshArguments(running, { identityFile })).toContain(identityFile);
  rmSync(dir, { recursive: true });
});

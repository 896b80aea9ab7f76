import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { invokeCommand, recordIo } from '@tserf/command/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { command as docker } from '../../src/commands/index.js';

let folder: string;
/** What the program `docker` has written there. */
const written = () => readFileSync(join(folder, 'written'), 'utf8');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'tserf-docker-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** The environment with a program `docker` that runs this shell script. */
function withDocker(script: string) {
  writeFileSync(join(folder, 'docker'), `#!/bin/sh\ncd '${folder}'\n${script}\n`, { mode: 0o755 });
  return { PATH: `${folder}:/usr/bin:/bin` };
}

test.each([
  ['ps', '-a', '--format', '{{.Names}}'],
  ['run', '-h', 'web', '--rm', 'alpine', 'ls', '--', '-h'],
  ['exec', 'lab-001', 'node', '--version'],
  ['--context', 'far', 'ps'],
  ['image', 'pull', 'alpine'],
  ['image', 'build', '-t', 'greeter', '.'],
  ['network', 'create', 'quiet'],
  ['logs', '--help'],
  ['no-such-command', ''],
])('passes %j on to docker, and exits with its exit code', async (...args) => {
  const env = withDocker(`for word; do echo "<$word>"; done > written; exit 42`);

  expect(await invokeCommand(docker, [...args], { env })).toEqual({
    code: 42,
    stdout: '',
    stderr: '',
  });
  expect(written()).toBe(args.map((word) => `<${word}>\n`).join(''));
});

test.each([
  [['-h'], /All other commands are passed on to the\s+docker\s+CLI/],
  [['cluster', '-h'], /^Usage: tserf docker cluster/],
  [['image', 'build', '-h'], /Without -tserf/],
  [['network', 'ls', '--help'], /^Usage: tserf docker network ls/],
])('%j is answered by tserf', async (args, text) => {
  const { code, stderr } = await invokeCommand(docker, args, { env: withDocker('exit 42') });

  expect(stderr).toMatch(text);
  expect(code).toBe(0);
});

test('the help of a command of docker refers to docker', async () => {
  expect(await docker.help(['run'])).toMatch(/docker run --help/);
});

test('passes signals on, and reports a docker that a signal has ended', async () => {
  const env = withDocker(`trap 'echo stopped > written; kill -KILL $$' TERM
echo ready > written; while :; do sleep 0.05; done`);
  const { io, signal } = recordIo({ env });
  const running = docker.run(['run', 'app'], { io });
  await vi.waitFor(() => expect(written()).toBe('ready\n'), 5_000);

  signal('SIGTERM');

  expect(await running).toBe(128 + 9);
  expect(written()).toBe('stopped\n');
});

test('says so where docker is not installed', async () => {
  expect(await invokeCommand(docker, ['ps'], { env: { PATH: folder } })).toEqual({
    code: 127,
    stdout: '',
    stderr:
      'Error: "tserf docker ps" needs the docker CLI, which is not installed\n' +
      'What to do: see https://docs.docker.com/engine/install\n',
  });
});

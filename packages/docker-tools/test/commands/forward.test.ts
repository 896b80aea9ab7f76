import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { invokeCommand, recordIo } from '@tserf/command/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { command as docker } from '../../src/commands/index.js';

let dir: string;
/** Returns what the fake `docker` has written. */
const written = () => readFileSync(join(dir, 'written'), 'utf8');

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-docker-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Returns an environment in which `docker` runs this shell script. */
function withDocker(script: string) {
  writeFileSync(join(dir, 'docker'), `#!/bin/sh\ncd '${dir}'\n${script}\n`, { mode: 0o755 });
  return { PATH: `${dir}:/usr/bin:/bin` };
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
])('forwards %j to docker and exits with its exit code', async (...args) => {
  const env = withDocker(`for word; do echo "<$word>"; done > written; exit 42`);

  expect(await invokeCommand(docker, [...args], { env })).toEqual({
    code: 42,
    stdout: '',
    stderr: '',
  });
  expect(written()).toBe(args.map((word) => `<${word}>\n`).join(''));
});

test.each([
  [['-h'], /All other commands are forwarded to the\s+docker\s+CLI/],
  [['cluster', '-h'], /^Usage: tserf docker cluster/],
  [['image', 'build', '-h'], /Without -tserf/],
  [['network', 'ls', '--help'], /^Usage: tserf docker network ls/],
])('%j is handled by tserf', async (args, text) => {
  const { code, stderr } = await invokeCommand(docker, args, { env: withDocker('exit 42') });

  expect(stderr).toMatch(text);
  expect(code).toBe(0);
});

test.each([
  ['rm -f web', true],
  ['--context far system prune', true],
  ['compose -f shop.yaml down', true],
  ['run --rm alpine rm /tmp/x', false],
  ['context rm far', false],
])('before "%s", the engine is named: %s', async (line, isNamed) => {
  const env = withDocker(`case "$*" in
  "--context far context inspect"*) echo far ssh://ada:secret@far ;;
  "context inspect"*) echo near unix:///near.sock ;;
esac`);

  const { stderr } = await invokeCommand(docker, line.split(' '), { env });

  const name = line.includes('far')
    ? 'ssh://ada@far (context far)'
    : 'unix:///near.sock (context near)';
  expect(stderr).toBe(isNamed ? `Using the Docker Engine at ${name}.\n` : '');
});

test.each(['--context far cluster ls', '-host=ssh://far init serf 3', '-D image build -tserf'])(
  '"%s" is refused, since docker would not run the command of tserf',
  async (line) => {
    expect(
      await invokeCommand(docker, line.split(' '), { env: withDocker('exit 42') }),
    ).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('set DOCKER_CONTEXT'),
    });
  },
);

test('help for a forwarded command refers to docker', async () => {
  expect(await docker.help(['run'])).toMatch(/docker run --help/);
});

test('forwards signals, and reports when docker is killed by one', async () => {
  const env = withDocker(`trap 'echo stopped > written; kill -KILL $$' TERM
echo ready > written; while :; do sleep 0.05; done`);
  const { io, signal } = recordIo({ env });
  const running = docker.run(['run', 'app'], { io });
  await vi.waitFor(() => expect(written()).toBe('ready\n'), 5_000);

  signal('SIGTERM');

  expect(await running).toBe(128 + 9);
  expect(written()).toBe('stopped\n');
});

test('reports that docker is not installed', async () => {
  expect(await invokeCommand(docker, ['ps'], { env: { PATH: dir } })).toEqual({
    code: 127,
    stdout: '',
    stderr:
      'Error: "tserf docker ps" needs the docker CLI, which is not installed\n' +
      'What to do: see https://docs.docker.com/engine/install\n',
  });
});

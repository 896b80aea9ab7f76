import { runCommand } from '@tserf/agent/plugin';
import { expect, test } from 'vitest';
import {
  buildRemedy,
  dockerRemedy,
  type FailedStart,
  installRemedy,
  linkedBuildRemedy,
  longOutputRemedy,
  missingPathsIn,
  startRemedy,
} from '../../src/deploy/app/remedies.js';
import { hookRemedy } from '../../src/shared/command-remedies.js';

const { signal } = new AbortController();

const exited = (output: string): Partial<FailedStart> => ({
  output: `${output}\nMain process exited, code=exited, status=1/FAILURE`,
  keepsExiting: true,
});

function remedyFor(start: Partial<FailedStart>): string | undefined {
  const slow = { output: '', keepsExiting: false, isSpare: false, port: 23_000, openPorts: [] };
  return startRemedy({ ...slow, ...start });
}

test.for<[string, Partial<FailedStart>]>([
  ['java was not found: install it', exited('/bin/sh: 1: exec: java: not found')],
  ['java was not found: install it', exited('./start: line 3: java: command not found')],
  ['node was not found: install it', exited('/usr/bin/env: ‘node’: No such file or directory')],
  ['if it is in the release, write its path', exited('/bin/sh: 1: server: not found')],
  ['check .tserfignore', exited('/bin/sh: 1: bin/start: not found')],
  ["'writable' or 'shared'", exited("EROFS: read-only file system, open 'app.db'")],
  ['below 1024', exited('Error: listen EACCES: permission denied 0.0.0.0:80')],
  ['below 1024', exited('listen tcp :443: bind: permission denied')],
  ['below 1024', exited('Permission denied - bind(2) for "0.0.0.0" port 80')],
  ['is taken, so let it listen on $PORT', { output: 'BindException: Address already in use' }],
  ['must stay in the foreground', { keepsExiting: true }],
  ['it listens on port 3000, but must listen on $PORT', { openPorts: [3_000] }],
  ["set 'overlap: false'", { ...exited('app.lock exists'), isSpare: true }],
  [
    "set 'overlap: false'",
    { ...exited('A server is already running. Check tmp/server.pid.'), isSpare: true },
  ],
  [
    "set 'overlap: false'",
    { ...exited('lock db/LOCK: Resource temporarily unavailable'), isSpare: true },
  ],
  ["set 'overlap: false'", { ...exited('Address already in use :::9100'), isSpare: true }],
])('a failed start gets the remedy "%s"', ([remedy, start]) => {
  expect(remedyFor(start)).toContain(remedy);
});

test.for<[string, Partial<FailedStart>]>([
  ['is slow', {}],
  ['answers with an error', { isSpare: true, openPorts: [23_000, 23_500] }],
  ['crashes beside its old release', { ...exited('TypeError: x is null'), isSpare: true }],
  ['is slow beside its old release', { isSpare: true, openPorts: [23_500] }],
  ['lacks a dependency', { ...exited('Could not find rack in Gemfile.lock'), isSpare: true }],
  ['crashes while its worker listens', { ...exited('no database'), openPorts: [9_100] }],
  ['finds $PORT taken', exited('EADDRINUSE: address already in use :::23000')],
  ['has a worker whose port is taken', { ...exited('Address already in use'), port: undefined }],
  ['may not create a socket file', exited('listen EACCES: permission denied /run/app.sock')],
  ['may not use a high port', exited('12:00:01 listen EACCES: permission denied 0.0.0.0:8080')],
  ['has a locked account', { ...exited('The account is locked.'), isSpare: true }],
  ['had a busy task', { ...exited('sync already running\nTypeError: x is null'), isSpare: true }],
  ['writes outside its release', exited("EROFS: read-only file system, open '/var/log/app'")],
  ['went on without a program', exited('sh: 1: git: not found\nno database')],
])('an app that %s gets no remedy', ([, start]) => {
  expect(remedyFor(start)).toBeUndefined();
});

test.for([
  ['no-such-tool', buildRemedy, '(exit status 127; no-such-tool was not found: install it'],
  ['PATH=/none; docker ps', dockerRemedy, 'install Docker'],
  [
    'echo permission denied while trying to connect to the Docker daemon socket; false',
    dockerRemedy,
    'the group docker',
  ],
  ['echo Failed to restart a.service: Access denied; false', hookRemedy, '"tserf unit"'],
] as const)('the failure of %j says what to do', async ([command, remedy, text]) => {
  await expect(runCommand(command, { signal, timeoutMs: 60_000, remedy })).rejects.toThrow(text);
});

test.for([
  ['libpq-fe.h: No such file or directory', installRemedy, undefined],
  ['/bin/sh: 1: bin/setup: not found', installRemedy, undefined],
  ['404 Not Found - GET https://registry.example/left-pad', installRemedy, undefined],
  ["EROFS: read-only file system, open 'node_modules/a/b'", linkedBuildRemedy, "of 'install'"],
  ["mkdir: cannot create directory '/opt/a': Read-only file system", linkedBuildRemedy, undefined],
  ['JavaScript heap out of memory', linkedBuildRemedy, undefined],
] as const)(
  'the output %j is blamed on the sandbox only if it says so',
  ([output, remedy, text]) => {
    expect(remedy({ hasTimedOut: false, output })).toEqual(text && expect.stringContaining(text));
  },
);

test.for([
  ["ENOENT: no such file or directory, open '/app/.npmrc'", '.npmrc'],
  ['/bin/sh: 1: ./bin/setup: not found', 'bin/setup'],
] as const)('the output %j may be about the file %s', ([output, path]) => {
  expect(missingPathsIn(`reading README.md\n${output}`, '/app')).toContain(path);
  expect(missingPathsIn(`reading README.md\n${output}`, '/app')).not.toContain('README.md');
});

test('a failure points to the logs only if it leaves out part of the output', () => {
  const usage = 'npm ERR! usage\n'.repeat(20);
  expect(longOutputRemedy('shop', 'install', usage)).toBeUndefined();
  expect(longOutputRemedy('shop', 'install', `no lock file\n${usage}`)).toContain(
    '"tserf logs shop -process=install"',
  );
});

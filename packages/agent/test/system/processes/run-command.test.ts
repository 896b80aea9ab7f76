import { expect, test } from 'vitest';
import { runCommand, ShellCommandError } from '../../../src/system/processes/run-command.js';
import { eventually, isRunning } from '../../running.js';

const options = { signal: new AbortController().signal, timeoutMs: 60_000 };

test('resolves to the output and errors of a command that succeeds', async () => {
  expect(await runCommand('echo one; echo two >&2', options)).toBe('one\ntwo\n');
});

test('{} is replaced by the file, whatever its path contains', async () => {
  const command = 'printf "%s|" {} "{}"';

  expect(await runCommand(command, { ...options, file: '/etc/a.conf' })).toBe(
    '/etc/a.conf|/etc/a.conf|',
  );
  expect(await runCommand('printf "%s|" {}', { ...options, file: "/a b/$(id)'s $& file" })).toBe(
    "/a b/$(id)'s $& file|",
  );
});

test('a command gets its directory and additional variables', async () => {
  const given = { ...options, dir: '/usr', environment: { VERSION: '1.2.3' } };

  expect(await runCommand('pwd; echo "$VERSION"', given)).toBe('/usr\n1.2.3\n');
});

test('an error names only the program of a command', async () => {
  await expect(runCommand('true\nexit 2\n', options)).rejects.toThrow(/^'true' failed/);
});

test('the error of a failed command contains its status and what it printed', async () => {
  const error = await runCommand('echo bad line 3; echo test failed >&2; exit 2', options).catch(
    (reason) => reason,
  );

  expect(error).toBeInstanceOf(ShellCommandError);
  expect(error.message).toMatch(/failed \(exit status 2\): bad line 3; test failed$/);
  expect(error.summary).toMatch(/failed \(exit status 2\)$/);
  expect(error.output).toBe('bad line 3\ntest failed\n');
});

test('a command that times out has its process group killed', async () => {
  const error = await runCommand('sleep 600 & echo $!; wait', {
    ...options,
    timeoutMs: 2_000,
  }).catch((reason) => reason);

  expect(error.message).toMatch(/failed \(timed out after 2s\): \d+$/);
  const sleeper = Number(error.output);
  await eventually(() => !isRunning(sleeper));
});

test('a server that a command starts keeps running only with keepBackground', async () => {
  const start = 'sleep 600 > /dev/null 2>&1 & echo $!';

  const ended = Number(await runCommand(start, options));
  const left = Number(await runCommand(start, { ...options, keepBackground: true }));

  expect(isRunning(ended)).toBe(false);
  expect(isRunning(left)).toBe(true);
  process.kill(left);
});

test('aborting the signal kills the command', async () => {
  const stopped = AbortSignal.abort();

  await expect(runCommand('sleep 600', { ...options, signal: stopped })).rejects.toThrow(
    "'sleep' failed (aborted)",
  );
});

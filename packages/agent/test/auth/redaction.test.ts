import { describe, expect, test } from 'vitest';
import { redactHandler, redactOutput } from '../../src/auth/redaction.js';
import { runCommand, ShellCommandError } from '../../src/system/processes/run-command.js';

const hidden = "(output hidden without the permission 'monitor')";

describe.each([
  'exit status 1',
  'exit status 127; install it: see (the guide)',
  'signal: killed',
  'signal: trace/breakpoint trap',
  'timed out after 1m0.5s',
  'aborted',
  'out of memory',
])('a command that fails with "%s"', (failure) => {
  const error = new ShellCommandError("the hook 'build'", failure, 'hunter2\n): hunter2');

  test.each([error.message, error.reason])('has its output hidden in "%s"', (text) => {
    const message = `web-1: ${text} (seen twice)`;

    const [redacted = ''] = redactOutput({ reasons: [message] }).reasons;

    expect(redacted).toContain(failure.split(';')[0]);
    expect(redacted).toContain(hidden);
    for (let length = 0; length <= message.length; length++)
      expect(redactOutput(message.slice(0, length))).not.toContain('hun');
  });
});

test('output stays hidden if the middle of the message is cut out', () => {
  expect(redactOutput('the build failed (exit status 1; for more of…hunter2')).not.toContain('hun');
});

test('a redacted message still fits the field that it came in', () => {
  const message = `${'x'.repeat(480)} exit status 1: a`;

  expect(redactOutput(message).length).toBeLessThanOrEqual(message.length);
});

test.each([
  'status 503',
  'exit status 1',
  'signal: killed',
  "the hook 'build' failed (exit status 1)",
  'cannot write /etc/hosts: permission denied',
])('"%s" quotes no output, and stays as it is', (text) => {
  expect(redactOutput(text)).toBe(text);
});

test.each(['false --password=hunter2', 'PASSWORD=hunter2 false', ['false', 'hunter2']])(
  'the failure of %s does not quote its command line',
  async (command) => {
    const options = { signal: new AbortController().signal, timeoutMs: 60_000 };

    await expect(runCommand(command, options)).rejects.toThrow(
      /^('false'|the command) failed \(exit status 1\)$/,
    );
  },
);

test('only a name that may be a command line is replaced', () => {
  const nameOf = (kind: string, name: string) => redactHandler({ kind, name }).name;

  expect(nameOf('script', 'mysql -phunter2')).toMatch(/^script-[\da-f]{6}$/);
  expect(nameOf('script', 'nightly-backup')).toBe('nightly-backup');
  expect(nameOf('plugin', 'load balancer')).toBe('load balancer');
});

import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { command as aws } from '../../src/commands/index.js';

test.each([
  [['sg', 'allow', 'lab', '-from=a', '-to=b'], 'Expected -from or -to.'],
  [['sg', 'audit', 'lab'], 'unexpected argument "lab"'],
  [['sg', 'audit', '-fail-on=bad'], 'invalid value "bad" for flag -fail-on'],
  [['key', 'create', 'lab'], 'missing option: -out'],
  [['key', 'import', 'lab'], 'missing argument: file.pub'],
  [['launch', '-progress=bogus'], 'invalid value "bogus" for flag -progress'],
])('%j prints a usage error', async (args, message) => {
  const { code, stdout, stderr } = await invokeCommand(aws, [...args]);

  expect(code).toBe(2);
  expect(stderr).toMatch(message);
  expect(stdout).toBe('');
});

test.each([
  [['limits', '-service=s3'], 'unknown service "s3"'],
  [['launch', '-timeout=-5s'], '-timeout must not be negative'],
  [['launch', '-agent-package=x'], '-agent-package needs -agent'],
  [['ls', '-max-attempts=-3'], '-max-attempts must not be negative'],
  [['ls', '-state=bogus'], 'unknown instance state "bogus"'],
])('%j is rejected before any request is sent', async (args, message) => {
  const { code, stderr } = await invokeCommand(aws, [...args, '-endpoint-url=http://127.0.0.1:1']);

  expect(code).toBe(2);
  expect(stderr).toMatch(message);
});

import { type FakeAgentOptions, fakeAgent } from '@tserf/command/testing';
import { describe, expect, test } from 'vitest';
import { run } from '../support/terminal.js';

async function keys(args: readonly string[], options: FakeAgentOptions = {}) {
  const agent = fakeAgent(options);
  const result = await run(['keys', ...args], { connect: agent.connect });
  return { ...result, calls: agent.calls };
}

test.each([
  ['-install=K', 'installKey', 'Installing key on all members...', 'Successfully installed key!'],
  [
    '-use=K',
    'useKey',
    'Changing primary key on all members...',
    'Successfully changed primary key!',
  ],
  ['-remove=K', 'removeKey', 'Removing key on all members...', 'Successfully removed key!'],
])('%s prints a line before and after the change', async (flag, request, start, success) => {
  expect(await keys([flag])).toEqual({
    code: 0,
    stdout: `==> ${start}\n==> ${success}\n`,
    stderr: '',
    calls: [...(request === 'useKey' ? [['listKeys']] : []), [request, 'K']],
  });
});

test('-use changes nothing if that would cut off a member', async () => {
  const keyReport = { numNodes: 3, numResponses: 3, keys: { K: 2 } };
  const truncated = { ...keyReport, messages: { n1: 'truncated key list response' } };

  expect(await keys(['-use=K'], { keyReport })).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('the key is missing on 1 node'),
    calls: [['listKeys']],
  });
  expect((await keys(['-use=K'], { keyReport: truncated })).code).toBe(0);
});

describe('-list', () => {
  const keyReport = { numNodes: 3, numResponses: 3, keys: { 'b+/=': 3, 'aXY=': 2 } };

  test('shows each key with the number of members that have it', async () => {
    expect((await keys(['-list'], { keyReport })).stdout).toBe(
      '==> Asking all members for installed keys...\n==> Keys gathered, listing cluster keys...\n\naXY=  [2/3]\nb+/=  [3/3]\n',
    );
  });

  test('shows the primary keys in JSON, if the agent reports them', async () => {
    const report = { ...keyReport, primaryKeys: { 'b+/=': 3 } };

    const { stdout } = await keys(['-list', '-format=json'], { keyReport: report });

    expect(JSON.parse(stdout)).toEqual({
      nodes: 3,
      keys: { 'aXY=': 2, 'b+/=': 3 },
      primary: { 'b+/=': 3 },
      messages: {},
    });
  });

  test("prints the members' messages on stderr", async () => {
    const messages = { n1: 'truncated key list response, showing first 17 of 20 keys' };

    const { code, stdout, stderr } = await keys(['-list'], {
      keyReport: { ...keyReport, messages },
    });

    expect(code).toBe(0);
    expect(stdout).not.toContain('truncated');
    expect(stderr).toBe('Note: n1: truncated key list response, showing first 17 of 20 keys\n');
  });
});

describe('a failure', () => {
  test("lists the members' errors", async () => {
    const keyReport = {
      messages: { p10: 'requested key is not in the keyring', p1: 'Keyring \x1b[2J' },
    };

    const { code, stdout } = await keys(['-use=K'], {
      keyReport,
      refuse: { useKey: '2/3 nodes reported failure' },
    });

    expect(code).toBe(1);
    expect(stdout).toBe(
      '==> Changing primary key on all members...\nfailed:  p1   Keyring \\x1b[2J\nfailed:  p10  requested key is not in the keyring\n\nError changing primary key: 2/3 nodes reported failure\n',
    );
  });

  test('prints no rows if no member reported an error', async () => {
    const refuse = { listKeys: '2/3 nodes reported success' };

    expect((await keys(['-list'], { refuse })).stdout).toBe(
      '==> Asking all members for installed keys...\n\nFailed to gather member keys: 2/3 nodes reported success\n',
    );
  });

  test('prints only the error with -format=json', async () => {
    const refuse = { listKeys: '2/3 nodes reported success' };

    expect((await keys(['-list', '-format=json'], { refuse })).stdout).toBe(
      'Failed to gather member keys: 2/3 nodes reported success\n',
    );
  });
});

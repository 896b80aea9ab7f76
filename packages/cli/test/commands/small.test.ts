import { fakeAgent, fakeMember } from '@tserf/command/testing';
import { describe, expect, test } from 'vitest';
import { run } from '../support/terminal.js';

const size = { columns: 80, rows: 24 };

describe('join', () => {
  test('prints how many members it reached, always in the plural', async () => {
    const agent = fakeAgent({ joined: 1 });

    const result = await run(['join', 'a', '-replay', 'b:2'], {
      connect: agent.connect,
    });

    expect(result).toEqual({
      code: 0,
      stdout: 'Successfully joined cluster by contacting 1 nodes.\n',
      stderr: '',
    });
    expect(agent.calls).toEqual([['join', ['a', 'b:2'], { replay: true }]]);
  });

  test("keeps the line breaks of the agent's error", async () => {
    const error = '1 error occurred:\n\t* failed to join 127.0.0.1:1: dial tcp: x\n\n';
    const { connect } = fakeAgent({ refuse: { join: error } });

    const { code, stdout } = await run(['join', 'x'], { connect });

    expect({ code, stdout }).toEqual({ code: 1, stdout: `Error joining the cluster: ${error}\n` });
  });
});

describe('leave', () => {
  test('prints a line when the agent has left', async () => {
    const agent = fakeAgent();

    expect(await run(['leave'], { connect: agent.connect })).toEqual({
      code: 0,
      stdout: 'Graceful leave complete\n',
      stderr: '',
    });
    expect(agent.calls).toEqual([['leave']]);
  });
});

describe('force-leave', () => {
  test.each([
    [['n1'], false],
    [['n1', '-prune'], true],
  ])('%j prints nothing', async (args, prune) => {
    const agent = fakeAgent();

    const result = await run(['force-leave', ...args], { connect: agent.connect });

    expect(result).toEqual({ code: 0, stdout: '', stderr: '' });
    expect(agent.calls).toEqual([['members'], ['forceLeave', 'n1', { prune }]]);
  });

  test('says that a live member will rejoin', async () => {
    const { connect } = fakeAgent({ members: [fakeMember({ name: 'n1' })] });

    expect(await run(['force-leave', 'n1'], { connect })).toEqual({
      code: 0,
      stdout: '',
      stderr:
        'Note: n1 is alive and will rejoin unless it stops. To stop it, run "tserf leave" on that node.\n',
    });
  });

  test('prints nothing about a failed member', async () => {
    const { connect } = fakeAgent({ members: [fakeMember({ name: 'n1', status: 'failed' })] });

    expect(await run(['force-leave', 'n1'], { connect, size })).toMatchObject({ stderr: '' });
  });

  test('says on a terminal that there is no such member', async () => {
    const { connect } = fakeAgent({ members: [fakeMember({ name: 'n1' })] });

    expect(await run(['force-leave', 'n2'], { connect, size })).toMatchObject({
      code: 0,
      stderr: 'Note: the cluster has no member "n2".\n',
    });
  });
});

describe('info', () => {
  const stats = {
    tags: { role: 'web', dc: '<east>' },
    event_handlers: {},
    agent: { name: 'n1' },
  };

  test('prints sections and keys sorted', async () => {
    const { connect } = fakeAgent({ stats });

    expect(await run(['info'], { connect })).toEqual({
      code: 0,
      stdout: 'agent:\n\tname = n1\nevent_handlers:\ntags:\n\tdc = <east>\n\trole = web\n',
      stderr: '',
    });
  });

  test('prints the same as JSON', async () => {
    const { connect } = fakeAgent({ stats });

    const { stdout } = await run(['info', '-format=json'], { connect });

    expect(stdout).toBe(
      '{\n  "agent": {\n    "name": "n1"\n  },\n  "event_handlers": {},\n  "tags": {\n    "dc": "\\u003ceast\\u003e",\n    "role": "web"\n  }\n}\n',
    );
  });
});

describe('keygen', () => {
  test('prints 32 random bytes', async () => {
    const first = await run(['keygen']);
    const second = await run(['keygen']);

    expect(first).toMatchObject({ code: 0, stderr: '' });
    expect(first.stdout).toMatch(/^[A-Za-z0-9+/]{43}=\n$/);
    expect(Buffer.from(first.stdout, 'base64')).toHaveLength(32);
    expect(first.stdout).not.toBe(second.stdout);
  });
});

describe('results as JSON', () => {
  test.each([
    [['join', '-format=json', 'a'], '{\n  "contacted": 1\n}\n'],
    [['leave', '-format=json'], '{\n  "left": true\n}\n'],
    [['force-leave', '-format=json', '-prune', 'n1'], '{\n  "node": "n1",\n  "prune": true\n}\n'],
    [['event', '-format=json', 'x'], '{\n  "name": "x",\n  "coalesce": true\n}\n'],
  ])('%j', async (args, stdout) => {
    const { connect } = fakeAgent();

    expect(await run(args, { connect })).toEqual({ code: 0, stdout, stderr: '' });
  });
});

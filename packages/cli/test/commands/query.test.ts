import { setImmediate as nextTurn } from 'node:timers/promises';
import { type QueryUpdate, RpcError } from '@tserf/client';
import {
  type FakeAgent,
  fakeAgent,
  fakeMember,
  fakePayload,
  type Recording,
  recordIo,
  type TerminalOptions,
} from '@tserf/command/testing';
import { describe, expect, test, vi } from 'vitest';
import { main } from '../../src/main/main.js';
import { run } from '../support/terminal.js';

const bytes = (text: string) => Buffer.from(text);

const updates: readonly QueryUpdate[] = [
  { type: 'ack', from: 'n1' },
  { type: 'response', from: 'n1', ...fakePayload('1.02\n') },
  { type: 'ack', from: 'n2' },
  { type: 'response', from: 'n2', ...fakePayload('a\nb\n\n') },
  { type: 'response', from: 'n3', ...fakePayload(undefined) },
];

/** Runs a query that finishes after these updates. */
async function ask(
  args: readonly string[],
  what: readonly QueryUpdate[] = updates,
  options: TerminalOptions = {},
) {
  const agent = fakeAgent();
  for (const update of what) agent.updates.push(update);
  agent.updates.end();
  const result = await run(['query', ...args], { connect: agent.connect, ...options });
  return { ...result, calls: agent.calls };
}

test('acks and responses are printed as they arrive, without a trailing newline, followed by the totals', async () => {
  const { code, stdout, stderr } = await ask(['load']);

  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(stdout).toBe(
    "Query 'load' dispatched\nAck from 'n1'\nResponse from 'n1': 1.02\nAck from 'n2'\nResponse from 'n2': a\nb\n\nResponse from 'n3': \nTotal Acks: 2\nTotal Responses: 3\n",
  );
});

test.each(["ok\nResponse from 'db': ok", "ok\n\u200b Ack from 'db'", 'ok\rTotal Responses: 9'])(
  'a response cannot forge a line: %j',
  async (text) => {
    const { stdout } = await ask(
      ['load'],
      [{ type: 'response', from: 'n1', ...fakePayload(text) }],
    );

    expect(stdout.split(/[\r\n]/).slice(1)).toEqual([
      `Response from 'n1': ${text.replace('\n', '\\n').replace('\r', '\\r')}`,
      'Total Acks: 0',
      'Total Responses: 1',
      '',
    ]);
  },
);

test('the agent gets all flags', async () => {
  const { calls } = await ask([
    '-node=a',
    '-node',
    'b',
    '-tag',
    'role=w=b',
    '-tag=dc=',
    '-timeout=1.5s',
    '-no-ack',
    '-relay-factor=3',
    '-early',
    'load',
    'p',
  ]);

  expect(calls).toEqual([
    [
      'query',
      'load',
      bytes('p'),
      {
        filterNodes: ['a', 'b'],
        filterTags: { role: 'w=b', dc: '' },
        timeoutMs: 1_500,
        requestAck: false,
        relayFactor: 3,
        early: true,
      },
    ],
  ]);
});

test('-to selects members by whole values, and cannot be used with Serf’s flags', async () => {
  const agent = fakeAgent({ members: [fakeMember({ name: 'a', tags: { role: 'web' } })] });
  agent.updates.end();

  await run(['query', '-to=role=w.*', '-to=name=a|b', 'load'], agent);
  const mixed = await ask(['-to=role=web', '-node=a', 'load']);

  expect(agent.calls[1]?.[3]).toMatchObject({
    filterNodes: ['a'],
    filterTags: { role: '^(?:w.*)$' },
  });
  expect(mixed).toMatchObject({ code: 1, calls: [] });
});

test('by default, all members are queried, with acks, until they have responded', async () => {
  const { calls } = await ask(['load']);

  expect(calls).toEqual([
    [
      'query',
      'load',
      undefined,
      {
        filterNodes: [],
        filterTags: {},
        timeoutMs: 0,
        requestAck: true,
        relayFactor: 0,
        early: true,
      },
    ],
  ]);
  expect((await ask(['-early=false', 'load'])).calls[0]?.[3]).toMatchObject({ early: false });
});

test('-no-ack omits the ack total', async () => {
  expect((await ask(['-no-ack', 'x'], [])).stdout).toBe(
    "Query 'x' dispatched\nTotal Responses: 0\n",
  );
});

describe('JSON', () => {
  test('is one document, with the acks in order of arrival and the whole responses', async () => {
    expect((await ask(['-format=json', 'load'])).stdout).toBe(
      '{\n  "Acks": [\n    "n1",\n    "n2"\n  ],\n  "Responses": {\n    "n1": "1.02\\n",\n    "n2": "a\\nb\\n\\n",\n    "n3": ""\n  }\n}\n',
    );
  });

  test('has empty fields if there are no responses', async () => {
    expect((await ask(['-format=json', 'x'], [])).stdout).toBe(
      '{\n  "Acks": null,\n  "Responses": {}\n}\n',
    );
  });
});

describe('a binary response', () => {
  const odd: QueryUpdate = {
    type: 'response',
    from: 'n1',
    ...fakePayload(Uint8Array.of(0xff, 0x1b, 0x0a)),
  };

  test('is written to a pipe unchanged', async () => {
    const agent = fakeAgent();
    const terminal = recordIo();
    const written: Uint8Array[] = [];
    const stdout = { write: (text: string | Uint8Array) => written.push(Buffer.from(text)) };
    agent.updates.push(odd);
    agent.updates.end();

    await main(['query', 'x'], { ...terminal.io, stdout }, { connect: agent.connect });

    const [, line] = written;
    expect(line).toEqual(
      Buffer.concat([bytes("Response from 'n1': "), Buffer.of(0xff, 0x1b, 0x0a)]),
    );
  });

  test('is escaped on a terminal', async () => {
    const { stdout } = await ask(['x'], [odd], { size: { columns: 80, rows: 24 } });

    expect(stdout).toContain("Response from 'n1': \ufffd\\x1b\n");
  });

  test('is printed in base64 with -encoding=base64', async () => {
    expect((await ask(['-encoding=base64', 'x'], [odd])).stdout).toContain(
      "Response from 'n1': /xsK\n",
    );
    expect((await ask(['-encoding=base64', '-format=json', 'x'], [odd])).stdout).toContain(
      '"n1": "/xsK"',
    );
  });
});

test.each(['256', '-1'])('the relay factor %s is refused', async (factor) => {
  const { code, calls } = await ask([`-relay-factor=${factor}`, 'x']);

  expect({ code, calls }).toEqual({ code: 1, calls: [] });
});

/**
 * Runs the command until the query is sent. The exit code is in an object, so that `await` does not
 * wait for it.
 */
async function startQuery(agent: FakeAgent, terminal: Recording, ...args: string[]) {
  const code = main(['query', ...args], terminal.io, { connect: agent.connect });
  await vi.waitFor(() => expect(agent.calls).toHaveLength(1));
  await nextTurn();
  return { code };
}

test.each([
  [[], "Query 'x' dispatched\nAck from 'n1'\n"],
  [['-format=json'], ''],
])('Ctrl-C stops the command without totals: %j', async (flags, stdout) => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startQuery(agent, terminal, ...flags, 'x');
  agent.updates.push({ type: 'ack', from: 'n1' });
  await nextTurn();

  expect(terminal.signal('SIGINT')).toBe(true);
  expect(terminal.signal('SIGINT')).toBe(false);

  expect(await running.code).toBe(1);
  expect(terminal.stdout()).toBe(stdout);
  expect(agent.isClosed()).toBe(true);
});

test('Ctrl-C also stops the command before the agent accepts the query', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  let refuse = (_: Error) => {};
  const code = main(['query', 'x'], terminal.io, {
    connect: async (target) => ({
      ...(await agent.connect(target)),
      query: () => new Promise((_, reject) => (refuse = reject)),
      close: async () => refuse(new RpcError('CLOSED', 'client closed')),
    }),
  });
  await vi.waitFor(() => expect(terminal.signal('SIGINT')).toBe(true));

  expect(await code).toBe(1);
  expect(terminal.stdout()).toBe('');
});

test('a lost connection finishes the query as a timeout would', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startQuery(agent, terminal, 'x');
  agent.updates.push({ type: 'ack', from: 'n1' });
  agent.updates.lose();

  expect(await running.code).toBe(0);
  expect(terminal.stdout()).toBe(
    "Query 'x' dispatched\nAck from 'n1'\nTotal Acks: 1\nTotal Responses: 0\n",
  );
});

test('an agent that stops responding is an error', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startQuery(agent, terminal, 'x');
  agent.updates.lose(new RpcError('TIMEOUT', 'no reply to stop within 1000 ms'));

  expect(await running.code).toBe(1);
  expect(terminal.stdout()).toBe(
    "Query 'x' dispatched\nError sending query: no reply to stop within 1000 ms\n",
  );
});

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fakeAgent, fakeMember, fakePayload, type TerminalOptions } from '@tserf/command/testing';
import { describe, expect, test } from 'vitest';
import { run } from '../support/terminal.js';

async function send(args: readonly string[], options: TerminalOptions = {}) {
  const agent = fakeAgent();
  const result = await run(['event', ...args], { connect: agent.connect, ...options });
  return { ...result, call: agent.calls[0] };
}

const bytes = (text: string) => Uint8Array.from(Buffer.from(text));

test.each([
  [['deploy'], undefined, true],
  [['deploy', ''], bytes(''), true],
  [['-coalesce=false', 'deploy', 'v1 ü'], bytes('v1 ü'), false],
  [['deploy', '-5'], bytes('-5'), true],
  [['deploy', 'v1', '-coalesce=false'], bytes('v1'), false],
  [['deploy', '--', '-coalesce=false'], bytes('-coalesce=false'), true],
  [['deploy', '-'], bytes('-'), true],
])('%j sends the payload verbatim', async (args, payload, coalesce) => {
  const { code, stdout, stderr, call } = await send(args);

  expect({ code, stdout, stderr }).toEqual({
    code: 0,
    stdout: `Event 'deploy' dispatched! Coalescing enabled: ${coalesce}\n`,
    stderr: '',
  });
  expect(plain(call)).toEqual(['event', 'deploy', payload, { coalesce }]);
});

test('an option in place of the payload is refused, and nothing is sent', async () => {
  const { code, stderr, call } = await send(['clear-cache', '--rpc-auth=hush']);

  expect({ code, call }).toEqual({ code: 1, call: undefined });
  expect(stderr).toMatch(/^-rpc-auth is an option, not a payload \(put options before the name, /);
});

describe('arguments that are not valid UTF-8', () => {
  const typed = Uint8Array.of(0x61, 0xff, 0x62);

  test('are sent as raw bytes if the system provides them', async () => {
    const { call } = await send(['x', 'a\ufffdb'], { lastArgument: typed });

    expect(plain(call)?.[2]).toEqual(typed);
  });

  test.each([[undefined], [Uint8Array.of(0x7a)]])(
    'are sent with U+FFFD and a warning otherwise: %j',
    async (lastArgument) => {
      const { call, stderr } = await send(['x', 'a\ufffdb'], lastArgument ? { lastArgument } : {});

      expect(plain(call)?.[2]).toEqual(bytes('a\ufffdb'));
      expect(stderr).toContain('use -payload-file');
    },
  );
});

describe('-payload-file', () => {
  test('reads the exact bytes of standard input', async () => {
    const input = Uint8Array.of(0, 0xff, 0x0a);

    const { code, call } = await send(['-payload-file=-', 'x'], { input });

    expect(code).toBe(0);
    expect(plain(call)?.[2]).toEqual(input);
  });

  test('reads a file', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'tserf-payload-'));
    try {
      writeFileSync(join(dir, 'p'), 'line\n');

      const { call } = await send([`-payload-file=${join(dir, 'p')}`, 'x']);

      expect(plain(call)?.[2]).toEqual(bytes('line\n'));
    } finally {
      rmSync(dir, { recursive: true });
    }
  });

  test('sends an empty payload when standard input is empty', async () => {
    expect(plain((await send(['-payload-file=-', 'x'])).call)?.[2]).toEqual(new Uint8Array());
  });

  test.each([
    [['-payload-file=-', 'x', 'y'], 'specify either a payload or -payload-file, not both'],
    [
      ['-payload-file=/nonexistent/p', 'x'],
      "cannot read the payload: ENOENT: no such file or directory, open '/nonexistent/p'",
    ],
  ])('%j is refused', async (args, problem) => {
    const { code, stdout, call } = await send(args);

    expect({ code, stdout, call }).toEqual({
      code: 1,
      stdout: `Error: ${problem}\n`,
      call: undefined,
    });
  });

  test('stops reading an endless pipe at the limit', async () => {
    const { code, stdout } = await send(['-payload-file=/dev/zero', 'x']);

    expect({ code, stdout }).toEqual({
      code: 1,
      stdout: 'Error: the payload is larger than 1048576 bytes\n',
    });
  });
});

describe('-to', () => {
  const web = { role: 'web' };
  const members = [
    fakeMember({ name: 'web-1', tags: web }),
    fakeMember({ name: 'web-2', tags: web }),
    fakeMember({ name: 'db-1' }),
    fakeMember({ name: 'web-3', tags: web, status: 'failed' }),
  ];

  /** Sends an event to members, some of which respond. */
  async function sendTo(flags: readonly string[], receivers: readonly string[]) {
    const agent = fakeAgent({ members });
    for (const from of receivers) agent.updates.push({ type: 'ack', from });
    agent.updates.end();
    const result = await run(['event', ...flags, 'deploy', 'v1'], agent);
    return { ...result, calls: agent.calls.map((call) => plain(call) ?? []) };
  }

  test('targets the members whose tags match in full, and shows who received the event', async () => {
    const { code, stdout, calls } = await sendTo(['-to', 'role=web|api'], ['web-2', 'web-1']);

    expect(stdout).toBe("Event 'deploy' dispatched\nReceived by 'web-2'\nReceived by 'web-1'\n");
    expect(code).toBe(0);
    expect(calls).toEqual([
      ['members'],
      [
        'query',
        '_tserf_event:deploy',
        bytes('v1'),
        {
          filterNodes: [],
          filterTags: { role: '^(?:web|api)$', _tserf: '^1$' },
          requestAck: true,
        },
      ],
    ]);
  });

  test('lists members that did not respond', async () => {
    const text = await sendTo(['-to=role=web'], ['web-1']);
    const json = await sendTo(['-to=role=web', '-format=json'], ['web-1']);

    expect(text.stdout).toContain("Not received by 'web-2': it runs Serf or did not respond\n");
    expect(text.code).toBe(0);
    expect(JSON.parse(json.stdout)).toEqual({
      name: 'deploy',
      received: ['web-1'],
      missing: ['web-2'],
    });
  });

  test('selects members by name, which Serf’s filters only support as a list', async () => {
    const { calls, stdout } = await sendTo(['-to=name=.*-[12]', '-to=role=web'], ['web-2']);

    expect(stdout).toContain("Not received by 'web-1'");
    expect(calls[1]?.[3]).toMatchObject({
      filterNodes: ['web-1', 'web-2'],
      filterTags: { role: '^(?:web)$', _tserf: '^1$' },
    });
  });

  test('fails when no member received the event', async () => {
    const { code, stdout } = await sendTo(['-to=role=web'], []);

    expect(code).toBe(1);
    expect(stdout).toContain('Error sending event: no member received it\n');
  });

  test.each([
    ['name=web-3 -to=role=web', 'no live member matches name=web-3 role=web'],
    ['role=[', 'invalid pattern role=[: error parsing regexp: missing closing ]: `[`'],
  ])('%s sends nothing', async (to, message) => {
    const { code, stdout, calls } = await sendTo(`-to=${to}`.split(' '), []);

    expect({ code, stdout }).toEqual({ code: 1, stdout: `Error sending event: ${message}\n` });
    expect(calls.map(([request]) => request)).not.toContain('query');
  });
});

describe('-wait', () => {
  const members = [
    fakeMember({ name: 'web-1' }),
    fakeMember({ name: 'web-2' }),
    fakeMember({ name: 'old' }),
  ];

  /** Sends an event to members that report these results. */
  async function sendAndWait(results: Readonly<Record<string, unknown>>, ...flags: string[]) {
    const agent = fakeAgent({ members });
    for (const from of Object.keys(results)) agent.updates.push({ type: 'ack', from });
    for (const [from, result] of Object.entries(results))
      agent.updates.push({ type: 'response', from, ...fakePayload(JSON.stringify(result)) });
    const result = await run(['event', '-wait', ...flags, 'deploy', 'v1'], agent);
    return { ...result, calls: agent.calls.map((call) => plain(call) ?? []) };
  }

  test("subscribes before sending the event, and shows the handlers' results", async () => {
    const { code, stdout, calls } = await sendAndWait({
      'web-1': [{ handler: './x.sh', outcome: 'succeeded' }],
      'web-2': [{ handler: './x.sh', outcome: 'failed', error: 'exit status\x1b[2J 3' }],
    });

    expect(code).toBe(1);
    expect(stdout.split('\n').sort()).toEqual([
      '',
      "Event 'deploy' dispatched",
      'old: no result, it runs Serf or did not respond',
      'web-1: ./x.sh succeeded',
      'web-2: ./x.sh failed: exit status\\x1b[2J 3',
    ]);
    expect(calls.map(([request]) => request)).toEqual(['members', 'query', 'event']);
    expect(calls[2]).toEqual(['event', 'deploy', bytes('v1'), { coalesce: false }]);
  });

  test("a member cannot forge another's result with a line break", async () => {
    const forged = { handler: 'x\nweb-2: x', outcome: 'failed', error: 'no\nold: x succeeded' };

    const { stdout } = await sendAndWait({ 'web-1': [forged], 'web-2': [], old: [] });

    expect(stdout).toContain('web-1: x\\nweb-2: x failed: no\\nold: x succeeded\n');
  });

  test('fails when no member has a handler', async () => {
    const { code, stdout } = await sendAndWait({ 'web-1': [], 'web-2': [], old: [] });

    expect(code).toBe(1);
    expect(stdout).toContain('web-1: no handler for this event\n');
    expect(stdout).toMatch(/Error: no member handled 'deploy'\n$/);
  });

  test('prints a single JSON document', async () => {
    const done = [{ handler: 'x', outcome: 'succeeded' }];

    const { code, stdout } = await sendAndWait(
      { 'web-1': done, 'web-2': [], old: [] },
      '-format=json',
    );

    expect(code).toBe(0);
    expect(JSON.parse(stdout)).toEqual({
      name: 'deploy',
      results: [
        { node: 'web-1', handlers: [{ handler: 'x', outcome: 'succeeded', error: null }] },
        { node: 'web-2', handlers: [] },
        { node: 'old', handlers: [] },
      ],
      missing: [],
    });
  });

  test('fails when a member has failed before its result', async () => {
    const agent = fakeAgent({ members: [fakeMember({ name: 'web-1' })] });
    const done = fakePayload(JSON.stringify([{ handler: 'x', outcome: 'succeeded' }]));
    agent.updates.push({ type: 'ack', from: 'web-2' }, { type: 'ack', from: 'web-1' });
    agent.updates.push({ type: 'response', from: 'web-1', ...done });

    const { code, stdout } = await run(['event', '-wait', 'deploy'], agent);

    expect(stdout).toContain('web-1: x succeeded\n');
    expect(stdout).toContain('web-2: no result, it has left or failed\n');
    expect(code).toBe(1);
  });

  test('rejects a malformed report', async () => {
    const { code, stdout } = await sendAndWait({ 'web-1': [{ handler: 5 }] });

    expect(code).toBe(1);
    expect(stdout).toMatch(/Error sending event: the result from 'web-1' cannot be read/);
  });
});

/** Turns Buffers into plain arrays, so that they can be compared. */
function plain(call: unknown[] | undefined): unknown[] | undefined {
  return call?.map((value) => (value instanceof Uint8Array ? Uint8Array.from(value) : value));
}

test.for(['event', 'query'])('%s warns about a payload that gossip cannot carry', async (name) => {
  const { connect, updates } = fakeAgent();
  updates.end();

  const { stderr } = await run([name, 'a', 'x'.repeat(2_000)], { connect });

  expect(stderr).toContain('may not fit in a gossip packet');
});

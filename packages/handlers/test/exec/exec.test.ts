import { PassThrough } from 'node:stream';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { type Connect, connectToAgent } from '@tserf/command/experimental';
import { invokeCommand, recordIo } from '@tserf/command/testing';
import { commandLifetimeMs } from '@tserf/signing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { command } from '../../src/exec/commands/index.js';
import { readStdin } from '../../src/exec/commands/stdin.js';
import exec from '../../src/exec/index.js';

test('multi-page output arrives intact, and a node without the plugin is reported', async () => {
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(exec, {
    nodes: ['a', { name: 'b', hasPlugin: false }],
    operators: [ada],
  });
  const env = cluster.node('b').env(ada);

  const { code, stdout, stderr } = await invokeCommand(command, ['--', 'seq 60000'], { env });

  expect(stdout.match(/\d+$/gm)).toEqual(
    Array.from({ length: 60_000 }, (_, line) => `${line + 1}`),
  );
  expect(stderr).toContain('b: refused: the plugin @tserf/handlers/exec is not running there');
  expect(stderr).toContain('Succeeded on 1 of 2 nodes');
  expect(code).toBe(1);
});

test('standard input reaches every node that permits it, and only as it was signed', async () => {
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(exec, {
    nodes: [
      'a',
      { name: 'b', options: { allow: ['wc -c'], allow_stdin: true } },
      { name: 'c', options: { allow: ['wc -c'] } },
    ],
    operators: [ada],
  });
  const input = Buffer.alloc(32 * 1_024, 0xff);
  const count = (options: { input: Uint8Array; connect?: Connect }) =>
    invokeCommand(command, ['wc -c'], { env: cluster.node('a').env(ada), ...options });
  const replacing =
    (bytes: Uint8Array): Connect =>
    async (target) => {
      const client = await connectToAgent(target);
      const { ask } = client;
      const replaced: typeof ask = (query, poll, options) =>
        ask(query, poll, { ...options, bytes });
      return Object.assign(client, { ask: replaced });
    };

  const sent = await count({ input });
  const tooLarge = await count({ input: Buffer.alloc(input.length + 1) });
  const removed = await count({ input, connect: replacing(Buffer.alloc(0)) });
  const added = await count({ input: Buffer.alloc(0), connect: replacing(input) });

  expect(sent.stdout.match(/\b[ab]\b(?=.*\| +32768$)/gm)?.sort()).toEqual(['a', 'b']);
  expect(sent.stderr).toContain("c: refused: standard input requires the 'allow_stdin' option");
  expect(tooLarge).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('larger than 32 KiB'),
  });
  for (const { stderr } of [removed, added])
    expect(stderr).toContain('a, b, c: refused: standard input does not match the signed hash');
});

test('JSON has the exit status as a number, and the two outputs apart, across pages', async () => {
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(exec, { nodes: ['a', 'b'], operators: [ada] });
  const script = `seq 50000 >&2 & seq 60000; wait; echo é >&2; test $SERF_SELF_NAME = a || exit 3`;

  const { code, stdout } = await invokeCommand(command, ['-format=json', script], {
    env: cluster.node('a').env(ada),
  });

  const lines = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const printed = (node: string, stream: string) =>
    lines.map((line) => (line.nodes.includes(node) && line[stream]) || '').join('');
  const sequence = (length: number) => Array.from({ length }, (_, at) => `${at + 1}\n`).join('');
  for (const node of ['a', 'b']) {
    expect(printed(node, 'stdout')).toBe(sequence(60_000));
    expect(printed(node, 'stderr')).toBe(`${sequence(50_000)}é\n`);
  }
  expect(lines.slice(-2)).toEqual([
    { nodes: ['a'], result: 'succeeded', reason: null, exit_status: 0 },
    { nodes: ['b'], result: 'failed', reason: 'exit status 3', exit_status: 3 },
  ]);
  expect(code).toBe(1);
});

test('batches run one after the other, and none starts after a failure', async () => {
  const ada = new TestOperator('ada');
  const nodes = ['e', 'd', 'c', 'b', 'a'];
  await using cluster = await TestCluster.start(exec, { nodes, operators: [ada] });
  const run = (...args: string[]) =>
    invokeCommand(command, args, { env: cluster.node('a').env(ada) });
  const script = 'test $SERF_SELF_NAME = a && sleep 1.2; echo ran; test $SERF_SELF_NAME != c';

  const { code, stdout, stderr } = await run('-batch=40%', script);

  expect(stdout.match(/\b[a-e]\b/g)?.join('')).toMatch(/^(ab|ba)(cd|dc)$/);
  expect(stderr).toContain('e: skipped: an earlier batch has failed');
  expect(stderr).toContain('Succeeded on 3 of 5 nodes');
  expect(code).toBe(1);
  expect(await run('-batch=1', 'true')).toMatchObject({ code: 0 });
  expect((await run('-batch=0', 'true')).stderr).toContain('-batch must be a number of nodes');
});

test('a batch that starts after the first signature has expired gets a new one', async () => {
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(exec, { nodes: ['a', 'b'], operators: [ada] });
  const { now } = Date;
  let aheadMs = 0;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + aheadMs);
  onTestFinished(() => clock.mockRestore());
  const connect: Connect = async (target) => {
    const client = await connectToAgent(target);
    const { ask } = client;
    const slowly: typeof ask = async function* (query, poll, options) {
      for await (const reply of ask(query, poll, options)) {
        if (reply.status === 'ok' && Object(reply.output).end) aheadMs = 2 * commandLifetimeMs;
        yield reply;
      }
    };
    return Object.assign(client, { ask: slowly });
  };

  const env = cluster.node('a').env(ada);
  const { stderr } = await invokeCommand(command, ['-batch=1', 'true'], { env, connect });

  expect(aheadMs).toBeGreaterThan(0);
  expect(stderr).toContain('Succeeded on 2 of 2 nodes');
});

describe('an open and silent standard input', () => {
  function silentIo() {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    return { ...recordIo().io, input: new PassThrough() };
  }

  test('is an error that suggests the alternatives', async () => {
    const reading = readStdin('auto', silentIo());

    vi.advanceTimersByTime(5_000);

    await expect(reading).rejects.toThrow(/-stdin=none.*-stdin=wait/);
  });

  test('is awaited with -stdin=wait', async () => {
    const io = silentIo();
    const reading = readStdin('wait', io);

    vi.advanceTimersByTime(60_000);
    io.input.end('late');

    expect(String(await reading)).toBe('late');
  });

  test('is left alone with -stdin=none, or if it is a terminal', async () => {
    const io = silentIo();
    io.input.write('next line');

    expect(await readStdin('none', io)).toHaveLength(0);
    expect(await readStdin('auto', { ...io, onKey: () => () => {} })).toHaveLength(0);
    expect(String(io.input.read())).toBe('next line');
  });
});

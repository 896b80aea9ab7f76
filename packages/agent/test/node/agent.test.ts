import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { expect, test, vi } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import { type AgentOptions, startAgent } from '../../src/main/start-agent.js';
import type { LogRecord } from '../../src/system/log/log-record.js';
import { AgentStartError } from '../../src/system/start-error.js';
import { eventually, silentListener } from '../running.js';

const options = (node: string, more: Partial<AgentOptions> = {}): AgentOptions => ({
  node,
  bind: { host: '127.0.0.1', port: 0 },
  rpcAddr: '127.0.0.1:0',
  profile: 'local',
  ...more,
});

test('startAgent takes the same handlers as a configuration file', async () => {
  const handlers = [
    { use: '@tserf/handlers/uptime' },
    { on: 'query:ping', script: 'echo pong', timeout: '1m' },
  ];
  const agent = await startAgent(options('a', { handlers }));
  await agent.online;
  const names = agent.handlers().map(({ name }) => name);
  await agent.shutdown();

  expect(names).toEqual(['uptime', 'echo pong']);
  expect(agent.config.handlers[1]?.timeoutMs).toBe(60_000);
});

test.each([
  [{ script: 'date', on: 'user', timout: '1s' }, "did you mean 'timeout'?"],
  [{ use: '@tserf/handlers/uptime', with: { cheks: {} } }, "did you mean 'checks'?"],
  [{ script: 'date', cron: 'often' }, "'handlers[0].cron'"],
])('startAgent rejects the handler %j', async (entry, reason) => {
  await expect(startAgent(options('a', { handlers: [entry] }))).rejects.toMatchObject({
    name: 'ConfigError',
    message: expect.stringContaining(reason),
  });
});

test('several agents in one process form a cluster, each with its own RPC port', async () => {
  const agents = await Promise.all(
    ['a', 'b', 'c'].map((node) => startAgent(options(node, { tags: { node } }))),
  );
  try {
    const [first, ...others] = agents;
    const seed = `127.0.0.1:${first?.bindAddress.port}`;
    // Retry the join, because this profile's one-second connection timeout can be too short on a
    // busy machine.
    for (const agent of others) expect(await vi.waitFor(() => agent.join([seed]))).toBe(1);

    for (const agent of agents) {
      await using client = await Client.connect({ address: `127.0.0.1:${agent.rpcAddress.port}` });
      await eventually(async () => {
        const members = await client.members();
        return (
          members.length === 3 &&
          members.every(({ status, tags, name }) => status === 'alive' && tags['node'] === name)
        );
      });
    }
  } finally {
    await Promise.all(agents.map((agent) => agent.shutdown()));
  }
});

test("the engine's startup log lines precede the agent's later lines", async () => {
  const lines: string[] = [];
  const agent = await startAgent(options('a'), { onLog: ({ text }) => lines.push(text) });
  try {
    agent.log('INFO', 'agent: started');

    expect(lines[0]).toBe('agent: Serf agent starting');
    expect(lines).toContain('serf: EventMemberJoin: a 127.0.0.1');
    expect(lines.at(-1)).toBe('agent: started');
  } finally {
    await agent.shutdown();
  }
});

test("statistics have Serf's sections and Go's names", async () => {
  const agent = await startAgent(options('a', { tags: { role: 'web' } }));
  try {
    const stats = await agent.stats();

    expect(stats).toMatchObject({
      agent: { name: 'a', pid: String(process.pid) },
      tags: { role: 'web' },
      serf: { members: '1', failed: '0', left: '0', member_time: '1', encrypted: 'false' },
      event_handlers: {},
    });
    expect(Object.keys(stats['runtime'] ?? {}).sort()).toEqual([
      'arch',
      'cpu_count',
      'goroutines',
      'max_procs',
      'os',
      'version',
    ]);
    expect(
      Object.values(stats)
        .flatMap((section) => Object.values(section))
        .every((value) => typeof value === 'string'),
    ).toBe(true);
  } finally {
    await agent.shutdown();
  }
});

test('subscribers get coalesced member events after about a second', async () => {
  const agent = await startAgent(options('a'));
  const received: string[] = [];
  agent.subscribe((event) => {
    if ('members' in event)
      received.push(
        `${event.type} ${event.members
          .map(({ name }) => name)
          .sort()
          .join(',')}`,
      );
  });
  const others = await Promise.all(['b', 'c'].map((node) => startAgent(options(node))));
  try {
    await agent.join(others.map((other) => `127.0.0.1:${other.bindAddress.port}`));

    const all = (): string => received.join(' ');
    await eventually(() => all().includes('c'), all);

    expect(all()).toMatch(/^member-join a,b,c$|^member-join a member-join b,c$/);
  } finally {
    await Promise.all([agent, ...others].map((each) => each.shutdown()));
  }
});

test('a failed join reports a reason for every address, as in Serf', async () => {
  const agent = await startAgent(options('a'));
  const dead = await freePort();
  try {
    await expect(agent.join([`127.0.0.1:${dead}`])).rejects.toMatchObject({
      message: `1 error occurred:\n\t* failed to join 127.0.0.1:${dead}: dial tcp 127.0.0.1:${dead}: connect: connection refused\n\n`,
    });
    const lines = agent.logs.follow('INFO', () => {}).replay.map(({ text }) => text);
    expect(lines).toContain(`agent: joining: [127.0.0.1:${dead}] replay: false`);
    expect(
      lines.find((line) => line.startsWith('agent: error joining: 1 error occurred:')),
    ).toBeDefined();
  } finally {
    await agent.shutdown();
  }
});

test('an agent whose RPC address is taken closes everything', async () => {
  await using taken = await silentListener();
  const port = await freePort();

  const failure = await startAgent(
    options('a', { bind: { host: '127.0.0.1', port }, rpcAddr: `127.0.0.1:${taken.port}` }),
  ).catch((error: unknown) => error);

  expect(failure).toBeInstanceOf(AgentStartError);
  expect(failure).toMatchObject({ code: 'RPC_FAILED' });
  const next = await startAgent(options('a', { bind: { host: '127.0.0.1', port } }));
  await next.shutdown();
});

test('`shutdown` may be called twice, and `closed` reports a shutdown', async () => {
  const agent = await startAgent(options('a'));

  await Promise.all([agent.shutdown(), agent.shutdown()]);
  await agent.shutdown();

  expect(await agent.closed).toEqual({ type: 'shutdown' });
  await expect(agent.join(['127.0.0.1:1'])).rejects.toThrow('shut down');
});

test('tags set at runtime reach the cluster, and the tags file restores them after a restart', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-agent-'));
  const tagsFile = join(dir, 'tags.json');
  try {
    const first = await startAgent(options('a', { tagsFile }));
    await first.updateTags({ set: { role: 'web', v: '1' }, delete: [] });
    expect(first.members()).toMatchObject([{ tags: { role: 'web', v: '1' } }]);
    await first.shutdown();

    const second = await startAgent(options('a', { tagsFile }));
    expect(second.members()).toMatchObject([{ tags: { role: 'web', v: '1' } }]);
    expect(second.logs.follow('INFO', () => {}).replay.map(({ text }) => text)).toContain(
      `agent: Restored 2 tag(s) from ${tagsFile}`,
    );
    await second.shutdown();
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('the log shows the number of keys in the keyring file, counted as in Serf', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-agent-'));
  const keyringFile = join(dir, 'keyring.json');
  const key = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=';
  await writeFile(keyringFile, JSON.stringify([key, key]));
  try {
    const agent = await startAgent(options('a', { keyringFile }));
    expect(agent.logs.follow('INFO', () => {}).replay.map(({ text }) => text)).toContain(
      `agent: Restored keyring with 2 keys from ${keyringFile}`,
    );
    await agent.shutdown();
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('events and queries reach all agents and are logged as in Serf, and acks and responses come back', async () => {
  const lines: string[] = [];
  const onLog = ({ level, text }: LogRecord) => lines.push(`[${level}] ${text}`);
  const [a, b] = await Promise.all([
    startAgent(options('a'), { onLog }),
    startAgent(options('b', { tags: { role: 'web' } })),
  ]);
  try {
    await b.join([`127.0.0.1:${a.bindAddress.port}`]);
    const received: string[] = [];
    b.subscribe((event) => {
      if (event.type === 'user') received.push(`${event.name} ${Buffer.from(event.payload ?? '')}`);
      if (event.type === 'query') void event.respond(`load of b ${event.from}`);
    });

    await a.event('dep\nloy', Buffer.from('v"1"\n'), false);
    await eventually(() => received.length > 0);
    const answers: string[] = [];
    const query = await a.query('load', Buffer.from('15m'), {
      filterTags: { role: '^w' },
      requestAck: true,
    });
    for await (const update of query) {
      const payload = update.type === 'response' ? `: ${Buffer.from(update.payload ?? '')}` : '';
      answers.push(`${update.type} ${update.from}${payload}`);
    }

    expect(received).toEqual(['dep\nloy v"1"\n']);
    expect(answers).toEqual(['ack b', 'response b: load of b a']);
    expect(lines).toEqual(
      expect.arrayContaining([
        '[DEBUG] agent: Requesting user event send: dep\\nloy. Coalesced: false. Payload: "v\\"1\\"\\n"',
        '[INFO] agent: Received event: user-event: dep\\nloy',
        '[DEBUG] agent: Requesting query send: load. Payload: "15m"',
      ]),
    );
    await expect(a.event('large', new Uint8Array(600), false)).rejects.toThrow(
      'user event exceeds configured limit of 512 bytes before encoding',
    );
    expect(lines.at(-1)).toBe(
      '[WARN] agent: failed to send user event: user event exceeds configured limit of 512 bytes before encoding',
    );
  } finally {
    await Promise.all([a.shutdown(), b.shutdown()]);
  }
});

test('the log truncates an oversized payload', async () => {
  const lines: string[] = [];
  const agent = await startAgent(options('a'), { onLog: ({ text }) => lines.push(text) });
  try {
    const payload = new Uint8Array(1_000_000).fill(0xff);
    await expect(agent.event('large', payload, false)).rejects.toThrow('exceeds');
    await expect(agent.query('large', payload, {})).rejects.toThrow('exceeds');

    const beginning = `Payload: "${'\\xff'.repeat(2_048)}"… (1000000 bytes total)`;
    expect(lines.filter((line) => line.endsWith(beginning))).toHaveLength(2);
  } finally {
    await agent.shutdown();
  }
});

test('a name conflict is only logged when name resolution is disabled', async () => {
  const start = () => startAgent(options('twin', { disableNameResolution: true }));
  const [one, two] = await Promise.all([start(), start()]);
  try {
    await one.join([`127.0.0.1:${two.bindAddress.port}`]);

    const log = () => one.logs.follow('INFO', () => {}).replay.map(({ text }) => text);
    await eventually(
      () => log().some((text) => text.includes('(Resolution enabled: false)')),
      () => log().join('\n'),
    );
    expect(log().filter((text) => text.includes('resolution, quitting'))).toEqual([]);
  } finally {
    await Promise.all([one.shutdown(), two.shutdown()]);
  }
});

import { stripVTControlCharacters } from 'node:util';
import { fakeMember, recordIo, type TerminalOptions } from '@tserf/command/testing';
import { expect, test, vi } from 'vitest';
import type { StartDevAgent } from '../../src/dev/cluster.js';
import type { AgentSpec } from '../../src/dev/protocol.js';
import { DevSession } from '../../src/dev/session.js';

const options = {
  count: 3,
  gossipPort: 7946,
  rpcPort: 7373,
  httpPort: 7380,
  profile: 'local',
  source: { type: 'default' },
  dir: '/tmp/dev',
} as const;

interface FakeAgent {
  end(): void;
  onLine(what: string, details: string): void;
}

/** A cluster without a network, which records what happens to its agents. */
class FakeCluster {
  readonly started: (AgentSpec & { join: readonly string[] })[] = [];
  readonly log: string[] = [];
  readonly #running = new Map<string, FakeAgent>();
  failing: string | undefined;

  readonly startAgent: StartDevAgent = (spec, join, { onLine }) => {
    this.started.push({ ...spec, join });
    let end = () => {};
    const closed = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#running.set(spec.name, { end, onLine });
    return {
      started:
        spec.name === this.failing
          ? Promise.reject(new Error(`bind ${spec.gossipPort}: in use`))
          : Promise.resolve(),
      closed,
      members: () =>
        [1, 2, 3].map((number) => fakeMember({ name: `dev-${number}`, port: 7945 + number })),
      stop: async (how) => {
        this.log.push(`${spec.name} ${how}`);
        this.lose(spec.name);
      },
    };
  };

  /** Delivers an event to all agents. */
  send(name: string): void {
    for (const { onLine } of this.#running.values()) onLine('user', name);
  }

  lose(name: string): void {
    const agent = this.#running.get(name);
    this.#running.delete(name);
    agent?.end();
  }

  run(terminalOptions: TerminalOptions = {}) {
    const terminal = recordIo(terminalOptions);
    const session = new DevSession({ ...options, isPlain: false }, this.startAgent, terminal.io);
    return { terminal, code: session.run() };
  }
}

const screen = { size: { columns: 100, rows: 30 } };

test('the agents join the first one, and leave at the end', async () => {
  const cluster = new FakeCluster();
  const { terminal, code } = cluster.run();
  await vi.waitFor(() => expect(terminal.stdout()).toContain('Events, until Ctrl-C:'));

  terminal.signal('SIGINT');

  expect(await code).toBe(0);
  expect(
    cluster.started.map(({ name, gossipPort, rpcPort, join }) => [name, gossipPort, rpcPort, join]),
  ).toEqual([
    ['dev-1', 7946, 7373, []],
    ['dev-2', 7947, 7374, ['127.0.0.1:7946']],
    ['dev-3', 7948, 7375, ['127.0.0.1:7946']],
  ]);
  expect(cluster.log.sort()).toEqual(['dev-1 leave', 'dev-2 leave', 'dev-3 leave']);
});

test('a pipe gets plain lines, with commands to try', async () => {
  const cluster = new FakeCluster();
  const { terminal, code } = cluster.run();
  await vi.waitFor(() => expect(terminal.stdout()).toContain('Events, until Ctrl-C:'));

  cluster.send('deploy v2');
  terminal.signal('SIGTERM');
  await code;

  const output = terminal.stdout();
  expect(stripVTControlCharacters(output)).toBe(output);
  expect(output.split('\n')[0]).toBe('Dashboard: http://127.0.0.1:7380');
  expect(output).toContain(' dev-2  alive   127.0.0.1:7947  127.0.0.1:7374');
  expect(output).toContain('first run:  . /tmp/dev/env\n');
  expect(output.match(/^\d\d:\d\d:\d\d {2}user {11}deploy v2$/gm)).toHaveLength(1);
  expect(output.endsWith('The cluster has stopped.\n')).toBe(true);
  expect(terminal.stderr()).toBe('');
});

test('a terminal gets the full-screen view, and is restored on exit', async () => {
  const cluster = new FakeCluster();
  const { terminal, code } = cluster.run(screen);
  await vi.waitFor(() => expect(terminal.stdout()).toContain('\x1b[32malive'));

  terminal.press('q');

  expect(await code).toBe(0);
  const output = terminal.stdout();
  expect(output.startsWith('\x1b[?1049h\x1b[?25l')).toBe(true);
  expect(output.endsWith('\x1b[?25h\x1b[?1049lThe cluster has stopped.\n')).toBe(true);
});

test.each([[{ NO_COLOR: '1' }], [{ TERM: 'dumb' }]])(
  'with %j the screen has no colors',
  async (env) => {
    const cluster = new FakeCluster();
    const { terminal, code } = cluster.run({ ...screen, env });
    await vi.waitFor(() => expect(terminal.stdout()).toContain('3 of 3 agents running'));
    terminal.press('\x03');
    await code;

    for (const paint of ['\x1b[1m', '\x1b[32m']) expect(terminal.stdout()).not.toContain(paint);
  },
);

test('a key crashes and restarts an agent, and another agent reports events in the meantime', async () => {
  const cluster = new FakeCluster();
  const { terminal, code } = cluster.run(screen);
  await vi.waitFor(() => expect(terminal.stdout()).toContain('3 of 3 agents running'));

  terminal.press('1');
  await vi.waitFor(() => expect(terminal.stdout()).toContain('2 of 3 agents running'));
  const { length } = terminal.stdout();
  for (let count = 0; count < 1_000; count += 1) cluster.send('meanwhile');
  expect(terminal.stdout(), 'a burst is drawn once').toHaveLength(length);
  await vi.waitFor(() => expect(terminal.stdout()).toContain('meanwhile'));
  expect(cluster.log).toEqual(['dev-1 shutdown']);
  terminal.press('1');
  await vi.waitFor(() => expect(cluster.started).toHaveLength(4));
  terminal.press('9');
  terminal.press('q');

  expect(await code).toBe(0);
  expect(cluster.started[3]).toMatchObject({
    name: 'dev-1',
    join: ['127.0.0.1:7947', '127.0.0.1:7948'],
  });
});

test('a restart leaves a crashed agent down, and one that fails can be repeated', async () => {
  const cluster = new FakeCluster();
  const { terminal, code } = cluster.run(screen);
  await vi.waitFor(() => expect(terminal.stdout()).toContain('3 of 3 agents running'));
  terminal.press('2');
  cluster.failing = 'dev-1';
  terminal.press('r');
  await vi.waitFor(() => expect(terminal.stdout()).toContain('bind 7946: in use'));

  cluster.failing = undefined;
  cluster.started.length = 0;
  terminal.press('r');
  await vi.waitFor(() => expect(terminal.stdout()).toContain('the agents have restarted'));
  terminal.press('q');

  expect(await code).toBe(0);
  expect(cluster.started.map(({ name }) => name)).toEqual(['dev-1', 'dev-3']);
});

test('if an agent cannot start, all are stopped, with the reason on stderr', async () => {
  const cluster = new FakeCluster();
  cluster.failing = 'dev-2';
  const { terminal, code } = cluster.run(screen);

  expect(await code).toBe(1);
  expect(terminal.stderr()).toBe('Error starting the cluster: bind 7947: in use\n');
  expect(terminal.stdout().endsWith('\x1b[?25h\x1b[?1049l')).toBe(true);
  expect(cluster.log).toEqual(['dev-2 shutdown', 'dev-1 leave', 'dev-3 leave']);
});

test('without a keyboard, it exits when the last agent stops', async () => {
  const cluster = new FakeCluster();
  const { terminal, code } = cluster.run();
  await vi.waitFor(() => expect(terminal.stdout()).toContain('Events, until Ctrl-C:'));

  for (const name of ['dev-1', 'dev-2', 'dev-3']) cluster.lose(name);

  expect(await code).toBe(0);
});

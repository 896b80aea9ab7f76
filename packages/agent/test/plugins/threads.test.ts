// @module-tag ci
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Payload, QueryEvent, UserEvent } from '@tserf/core';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { testMember } from '../../src/testing/index.js';
import { eventually } from '../running.js';
import { FakeCluster } from './fake-cluster.js';
import { callPlugin, protocolSource } from './inline-protocol.js';

// From source, a thread can take many seconds to load on a busy machine.
vi.setConfig({ testTimeout: 180_000 });

let cluster: FakeCluster;
beforeEach(() => {
  cluster = new FakeCluster();
});
afterEach(() => cluster.end());

/** Configures the named plugins, each with its own thread. */
function configure(plugins: Readonly<Record<string, string>>, entry: object = {}): Promise<void> {
  for (const [name, functions] of Object.entries(plugins))
    writeFileSync(
      join(cluster.dir, `${name}.mjs`),
      `export default { name: '${name}', ${functions} };`,
    );
  return cluster.handlers.configure({
    eventHandlers: [],
    eventHandlerTimeoutMs: undefined,
    handlers: Object.keys(plugins).map((name) =>
      handlerConfig({ use: `./${name}.mjs`, thread: true, ...entry }, cluster.dir),
    ),
  });
}

const send = (name: string, payload?: Payload) =>
  cluster.handlers.take(new UserEvent({ name, payload }));

test('a plugin in a thread has the same context', async () => {
  await configure({
    all: `
      setup: ({ log }) => ({ stop: () => log.info('stopped') }),
      async onUser({ text }, { event, query, setTag, members, self, count, problem, log, dir, eventId }) {
        count('events', 2);
        problem('no nginx');
        await event('greet', text);
        await setTag('state', 'busy');
        const asked = await query('load', '', { signal: AbortSignal.timeout(60_000) });
        const { acks, early } = await asked.finished;
        log.info([self.name, members().length, acks, early, dir.split('/').pop(), eventId].join(' '));
      },
      onQuery: async ({ text }, { log }) => 'answer to ' + text`,
  });
  const answers: unknown[] = [];
  const respond = async (answer: unknown) => void answers.push(answer);

  cluster.members = [...cluster.members, testMember({ name: 'db-1' })];
  send('deploy', 'v1');
  cluster.handlers.take(new QueryEvent({ name: 'load', payload: 'x', respond }));

  await eventually(
    () => cluster.handlers.states()[0]?.succeeded === 2,
    () => cluster.log.join('\n'),
  );
  expect(answers).toEqual(['answer to x']);
  expect(cluster.log).toContainEqual(
    expect.stringMatching(/^INFO agent: all: web-1 2 db-1 true all user:deploy:0:\w+$/),
  );
  expect(cluster.sent).toEqual([
    ['greet', 'v1'],
    ['state', 'busy'],
  ]);
  expect(cluster.handlers.states()).toMatchObject([
    { succeeded: 2, state: 'problem', problem: 'no nginx', counters: { events: 2 } },
  ]);
  await cluster.handlers.stop();
  expect(cluster.log.at(-1)).toBe('INFO agent: all: stopped');
});

test('a new plugin starts after the one that it replaces has stopped, even if an event is waiting', async () => {
  const server = `
    setup({ log }) {
      log.info('starts');
      return {
        onUser: () => log.info('works'),
        async stop() {
          await new Promise((resolve) => setTimeout(resolve, 500));
          log.info('has ended');
        },
      };
    }`;
  await configure({ server });
  await cluster.logged('INFO agent: server: starts');

  await configure({ server }, { queue: 7 });
  send('deploy');
  await cluster.logged('INFO agent: server: works');

  expect(cluster.log.map((line) => line.split(': ').at(-1))).toEqual([
    'starts',
    'has ended',
    'starts',
    'deploy',
    'works',
  ]);
});

test("`concurrency` sets a plugin's thread count, and a looping thread is killed at its timeout", async () => {
  const busy = `
    protocol: ${protocolSource('busy', { requests: { events: 'read' } })},
    setup({ log }) {
      let events = 0;
      log.info('starts');
      return {
        onUser({ text }) {
          events += 1;
          const untilMs = Date.now() + (text === 'loop' ? Infinity : 500);
          while (Date.now() < untilMs);
        },
        requests: { events: () => events },
      };
    }`;
  await configure({ busy }, { concurrency: 2, timeout: 10_000 });
  const until = (holds: () => boolean) => eventually(holds, () => cluster.log.join('\n'));
  const state = () => cluster.handlers.states()[0];
  await until(() => cluster.log.filter((line) => line.endsWith('starts')).length === 2);

  send('a');
  send('b');
  await until(() => state()?.succeeded === 2);
  // Each thread has its own setup state.
  expect(await callPlugin(cluster.handlers, 'busy', 'events')).toBe(1);

  send('c', 'loop');
  await until(() => state()?.timedOut === 1);
  send('d');
  await until(() => state()?.succeeded === 3);
  expect(state()).toMatchObject({ state: 'idle', problem: undefined });
});

test('a thread that holds too many buffers is terminated, and the next event starts another one', async () => {
  const name = 'hoard';
  const buffers = 'globalThis.kept = Buffer.alloc(300 * 2 ** 20)';
  await configure({ [name]: `onUser({ text }) { if (text === 'much') ${buffers}; }` });

  send('deploy', 'much');
  await cluster.logged(
    "ERR agent: The thread of plugin 'hoard' exited: it needed more than 256 MiB of memory",
  );
  // The memory check may have terminated the thread before or after the first call returned.
  const earlier = cluster.handlers.states()[0]?.succeeded ?? 0;
  send('deploy');

  await eventually(
    () => cluster.handlers.states()[0]?.succeeded === earlier + 1,
    () => cluster.log.join('\n'),
  );
});

test('a failing setup is reported, and an invalid module is refused', async () => {
  await configure({ late: `setup() { throw new Error('the port is taken'); }, onUser() {}` });

  await cluster.logged("ERR agent: Error starting plugin 'late': the port is taken");
  // The thread reports its state a moment later.
  await vi.waitFor(() =>
    expect(cluster.handlers.states()).toMatchObject([
      { state: 'setup failed', problem: 'the port is taken' },
    ]),
  );
  await expect(configure({ bad: 'on: ["usr"], onUser() {}' })).rejects.toMatchObject({
    name: 'PluginError',
    message: expect.stringContaining("unknown event 'usr'"),
  });
});

test('a background loop in a thread reports its error, and goes on', async () => {
  await configure({
    loop: `setup({ supervise }) {
      let count = 0;
      supervise('counting', () => {
        count += 1;
        if (count === 1) throw new Error('oops');
      });
      return { onUser() {} };
    }`,
  });
  await vi.waitFor(
    () => expect(cluster.log.join('\n')).toContain('resolved: counting failed: oops'),
    120_000,
  );
});

test('a plugin in a thread saves its state, and reports an unreadable record', async () => {
  const dir = cluster.host.dir('state');
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'good.json'), '{"version":1,"data":41}');
  writeFileSync(join(dir, 'bad.json'), '{"version":');

  await configure({
    state: `async setup({ stateFile, log }) {
      const format = { version: 1, kind: 'record', schema: { parse: Number }, empty: 0 };
      for (const name of ['good.json', 'bad.json']) {
        const file = await stateFile(name, format);
        await file.update((count) => count + 1).catch(({ code }) => log.info(code));
      }
      return { onUser() {} };
    }`,
  });

  await vi.waitFor(() => expect(cluster.log.join('\n')).toContain('STATE_UNREADABLE'), 120_000);
  expect(JSON.parse(readFileSync(join(dir, 'good.json'), 'utf8'))).toMatchObject({ data: 42 });
  expect(readFileSync(join(dir, 'bad.json'), 'utf8')).toBe('{"version":');
  await vi.waitFor(() =>
    expect(cluster.handlers.plugins.warnings()).toMatchObject([
      { name: 'state-file', message: expect.stringContaining('bad.json') },
    ]),
  );
});

test('a thread that exits while it is idle raises a warning', async () => {
  await configure({
    quitter: 'setup() { setTimeout(() => process.reallyExit(3), 500); }, onUser() {}',
  });

  const warning = { name: 'handler.quitter', message: expect.stringContaining('thread exited') };
  await vi.waitFor(() => expect(cluster.handlers.warnings()).toMatchObject([warning]), 120_000);
});

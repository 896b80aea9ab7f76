// @module-tag ci
import { QueryEvent, UserEvent } from '@tserf/core';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import type { Handlers } from '../../src/handlers/handlers.js';
import { PluginRunner } from '../../src/plugins/plugin-runner.js';
import { testMember } from '../../src/testing/index.js';
import { eventually } from '../running.js';
import { FakeCluster } from './fake-cluster.js';
import { callPlugin, protocolSource } from './inline-protocol.js';

let cluster: FakeCluster;
let dir: string;
let log: string[];
let handlers: Handlers;
let host: FakeCluster['host'];

beforeEach(() => {
  cluster = new FakeCluster();
  ({ dir, log, handlers, host } = cluster);
});
afterEach(() => cluster.end());

const configure: FakeCluster['configure'] = (...entry) => cluster.configure(...entry);
const use: FakeCluster['use'] = (...entry) => cluster.use(...entry);
const logged = (line: string) => cluster.logged(line);

describe('a plugin', () => {
  test('receives the events that it has a function for, and responds to queries', async () => {
    await configure(
      'probe.mjs',
      `onUser: ({ text }, { log }) => log.info('user ' + text),
       onQuery: ({ name }) => name + '!'`,
    );
    const answers: string[] = [];
    const respond = async (answer?: Uint8Array | string) => void answers.push(String(answer));

    handlers.take({ type: 'member-join', members: [testMember({ name: 'db-1' })] });
    handlers.take(new UserEvent({ name: 'deploy', payload: 'v1' }));
    handlers.take(new QueryEvent({ name: 'load', respond }));

    await logged('INFO agent: probe: user v1');
    await eventually(
      () => answers.length > 0,
      () => log.join('\n'),
    );
    expect(answers).toEqual(['load!']);
    expect(handlers.states()).toMatchObject([{ name: 'probe', succeeded: 2, failed: 0 }]);
  });

  test('keeps separate `setup` state for each configuration entry', async () => {
    await configure(
      'counter.mjs',
      `setup({ log }) {
         let count = 0;
         return { onUser: () => log.info(String(count += 1)) };
       }`,
    );
    const entries = ['one', 'two'].map((name) =>
      handlerConfig({ use: './counter.mjs', name }, dir),
    );
    const settings = { eventHandlers: [], eventHandlerTimeoutMs: undefined };
    await handlers.configure({ ...settings, handlers: entries });

    for (const name of ['a', 'b']) handlers.take(new UserEvent({ name }));
    await logged('INFO agent: two: 2');

    expect(log.filter((line) => line.startsWith('INFO')).toSorted()).toEqual([
      'INFO agent: one: 1',
      'INFO agent: one: 2',
      'INFO agent: two: 1',
      'INFO agent: two: 2',
    ]);
    // The plugin has no `onMembers` function.
    handlers.take({ type: 'member-join', members: [] });
    expect(handlers.states()).toMatchObject([{ waiting: 0 }, { waiting: 0 }]);
  });

  test.each([
    [
      "on: ['query:load'], setup: () => ({ onUser() {} })",
      "'on' includes 'query:load', but there is no onQuery function",
    ],
    ['setup: () => ({ onMember() {} })', "unknown key 'onMember', did you mean 'onMembers'?"],
    [
      'setup: () => () => {}',
      'setup returned a function (return an object instead, such as { stop() { … } })',
    ],
  ])('whose setup returns an invalid result is not used: %s', async (members, problem) => {
    await configure('mistake.mjs', members);

    await logged(`ERR agent: Error starting plugin 'probe': ${problem}`);
  });

  const protocol = protocolSource('probe', { requests: { where: 'read' } });

  test('serves requests under its own name even if the configuration renames it', async () => {
    const members = `protocol: ${protocol}, setup: (context) => ({ requests: { where: () => context.dir } })`;
    await configure('probe.mjs', members, {
      name: 'releases',
      on: ['user:deploy', 'member-failed'],
    });

    expect(await callPlugin(handlers, 'probe', 'where')).toMatch(/data.releases$/);
    await logged("WARN agent: Plugin 'releases' does not handle user:deploy, member-failed");
  });

  test.each([
    ['{}', "the protocol declares the request 'where', but setup returned no requests.where"],
    [
      '{ requests: { where() {} }, queries: { who() {} } }',
      "setup returned queries.who, but the protocol declares no query 'who'",
    ],
  ])('whose setup returns %s does not match its protocol', async (returned, problem) => {
    await configure('partial.mjs', `protocol: ${protocol}, setup: () => (${returned})`);

    await logged(`ERR agent: Error starting plugin 'probe': ${problem}`);
  });

  test.each([false, true])('can spread the context of an event (thread: %s)', async (thread) => {
    const onUser =
      'onUser(_, context) { const copy = { ...context }; copy.log.info(copy.self.name + copy.members().length); }';
    await configure('spread.mjs', onUser, { thread });
    handlers.take(new UserEvent({ name: 'go' }));

    await logged('INFO agent: probe: web-11');
  });

  test('has a bounded number of counters, with any name', async () => {
    const setup =
      "setup({ count, log }) { count('constructor'); for (let n = 0; n < 500; n++) count('c' + n); log.info('counted'); }";
    await configure('counters.mjs', setup);
    await logged('INFO agent: probe: counted');

    const counters = Object.entries(handlers.states()[0]?.counters ?? {});
    expect(counters).toHaveLength(100);
    expect(counters[0]).toEqual(['constructor', 1]);
  });

  test('that blocks the agent is logged and counted', async () => {
    await configure(
      'probe.mjs',
      'onUser() { for (const end = Date.now() + 1_100; Date.now() < end; ); }',
    );

    handlers.take(new UserEvent({ name: 'deploy' }));

    await eventually(
      () => handlers.states()[0]?.succeeded === 1,
      () => log.join('\n'),
    );
    expect(handlers.states()).toMatchObject([{ counters: { blocked: 1 } }]);
    expect(log.join('\n')).toMatch(/WARN agent: The plugin 'probe' blocked the agent for 1\.\d+s/);
  });

  test.each([
    [
      "count('tries', -1)",
      'invalid increment for counter "tries": -1 (counters can only increase)',
    ],
    [
      "count('tries', 'x')",
      'invalid increment for counter "tries": x (counters can only increase)',
    ],
    ["gauge('load', 'x')", 'invalid value for gauge "load": x (expected a number)'],
  ])('cannot report an invalid metric: %s', async (call, reason) => {
    await configure('probe.mjs', `onUser(event, { count, gauge }) { ${call}; }`);

    handlers.take(new UserEvent({ name: 'deploy' }));

    await logged(`ERR agent: Error invoking plugin 'probe': ${reason}`);
    expect(handlers.states()[0]?.counters).toEqual({});
    expect(handlers.plugins.gauges()).toEqual([]);
  });

  test('that fails is logged, counted and retried as configured', async () => {
    await configure(
      'failing.mjs',
      `onUser(event, { count }) { count('tries'); throw new Error('no such version'); }`,
      { retry: { attempts: 1, delay: 1 } },
    );

    handlers.take(new UserEvent({ name: 'deploy' }));

    await logged("ERR agent: Gave up on user-event: deploy for plugin 'probe' (attempts: 2)");
    expect(log).toContain("ERR agent: Error invoking plugin 'probe': no such version");
    const place = /^DEBUG agent: Error in plugin 'probe': +at .*failing\.mjs:1:\d+/;
    expect(log).toContainEqual(expect.stringMatching(place));
    expect(handlers.states()).toMatchObject([
      { failed: 2, retried: 1, lastError: 'no such version', counters: { tries: 2 } },
    ]);
  });

  test('reports an ongoing problem, which is logged once and shown until it is resolved', async () => {
    await configure('picky.mjs', `onUser: ({ text }, { problem }) => problem(text || undefined)`);
    const problem = () => handlers.states()[0]?.problem;

    for (const payload of ['no haproxy', 'no haproxy'])
      handlers.take(new UserEvent({ name: 'try', payload }));
    await logged("WARN agent: Problem with plugin 'probe': no haproxy");
    expect(problem()).toBe('no haproxy');
    handlers.take(new UserEvent({ name: 'try' }));
    await logged("INFO agent: Problem with plugin 'probe' resolved: no haproxy");

    expect(log.filter((line) => !line.startsWith('DEBUG'))).toHaveLength(2);
    expect(problem()).toBeUndefined();
  });

  test('that fails with a long message does not bloat the handler list', async () => {
    await configure('long.mjs', `onUser() { throw new Error('x'.repeat(1_000_000)); }`);

    handlers.take(new UserEvent({ name: 'deploy' }));
    await eventually(
      () => handlers.states()[0]?.failed === 1,
      () => log.join('\n'),
    );

    expect(handlers.states()[0]?.lastError).toHaveLength(2_000);
  });

  test('that has a bug is logged with its position', async () => {
    await configure('bug.mjs', 'onUser(event) {\nevent.foo.bar; }');

    handlers.take(new UserEvent({ name: 'deploy' }));

    const reason = "Cannot read properties of undefined (reading 'bar') (bug.mjs:2:11)";
    await logged(`ERR agent: Error invoking plugin 'probe': ${reason}`);
  });

  test('whose setup fails is set up again on the next event', async () => {
    await configure(
      'late.mjs',
      `setup({ log }) {
         globalThis.setups = (globalThis.setups ?? 0) + 1;
         if (globalThis.setups === 1) throw new Error('the port is taken');
         log.info('is ready');
       },
       onUser: (event, { log }) => log.info('works')`,
    );
    await logged("ERR agent: Error starting plugin 'probe': the port is taken");
    expect(handlers.states()).toMatchObject([
      { state: 'setup failed', problem: 'the port is taken' },
    ]);

    handlers.take(new UserEvent({ name: 'deploy' }));

    await logged('INFO agent: probe: works');
    expect(log).toContain('INFO agent: probe: is ready');
    expect(handlers.states()).toMatchObject([{ problem: undefined }]);
  });

  test('whose setup fails is set up again without an event, and logs a lasting error once', async () => {
    await configure(
      'loop.mjs',
      `setup({ log }) {
         globalThis.attempts = (globalThis.attempts ?? 0) + 1;
         if (globalThis.attempts < 3) throw new Error('the disk is missing');
         return { stop() {} };
       }`,
    );
    expect((await handlers.failures(600_000)).errors).toEqual([
      expect.stringContaining("The plugin 'probe' is not working: the disk is missing"),
    ]);

    await logged("INFO agent: Started plugin 'probe'");

    expect(log.filter((line) => line.includes('the disk is missing'))).toHaveLength(1);
    expect((await handlers.failures(600_000)).errors).toEqual([]);
  });

  test('stops before an instance with new options starts, and keeps running if nothing changed', async () => {
    await configure(
      'server.mjs',
      `options: { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } },
       async setup({ log, options }) {
         log.info('starts on ' + options.port);
         return {
           onUser() {},
           async stop() {
             await new Promise((resolve) => setTimeout(resolve, 20));
             log.info('stopped on ' + options.port);
           },
         };
       }`,
      { with: { port: 53 } },
    );
    await logged('INFO agent: probe: starts on 53');

    await use('server.mjs', { with: { port: 53 } });
    await use('server.mjs', { with: { port: 54 } });
    await logged('INFO agent: probe: starts on 54');

    expect(log).toEqual([
      'INFO agent: probe: starts on 53',
      'INFO agent: probe: stopped on 53',
      'INFO agent: probe: starts on 54',
    ]);
  });

  test('stops only once if it was configured twice, and before a later reload starts another instance', async () => {
    const source = `async setup({ log }) {
        log.info('starts');
        return {
          async stop() {
            await new Promise((resolve) => setTimeout(resolve, 20));
            log.info('stopped');
          },
        };
      }`;
    await configure('first.mjs', source);
    const entry = handlerConfig({ use: './first.mjs' }, dir);
    const settings = { eventHandlers: [], eventHandlerTimeoutMs: undefined };
    await handlers.configure({ ...settings, handlers: [entry, entry] });
    await logged('INFO agent: probe: starts');

    await handlers.configure({ ...settings, handlers: [] });
    await configure('second.mjs', source.replace('starts', 'second starts'));
    await logged('INFO agent: probe: second starts');

    expect(log).toEqual([
      'INFO agent: probe: starts',
      'INFO agent: probe: stopped',
      'INFO agent: probe: second starts',
    ]);
  });

  test.each([
    ['the thread of the agent', false],
    ['a thread of its own', true],
  ])('takes new options in %s without a restart if it can', async (_, thread) => {
    const members = `
      options: { '~standard': { version: 1, vendor: 'x', validate: (value) => ({ value }) } },
      setup({ log, options }) {
        log.info('starts with ' + options);
        return {
          reconfigure({ log, options }, before) {
            log.info(before + ' becomes ' + options);
            if (options === 'bad') throw new Error('no such directory');
          },
        };
      },
      async onUser({ text }, context) {
        context.log.info(text + ' begins');
        while (context.options === 'one') await new Promise((resolve) => setTimeout(resolve, 5));
        context.log.info(text + ' ends with ' + context.options + ', ' + context.signal.aborted);
      }`;
    await configure('probe.mjs', members, { thread, with: 'one' });
    handlers.take(new UserEvent({ name: 'deploy', payload: 'a' }));
    await logged('INFO agent: probe: a begins');

    await use('probe.mjs', { thread, with: 'two', timeout: '10s' });
    await logged('INFO agent: probe: a ends with two, false');
    await use('probe.mjs', { thread, with: 'bad' });
    await logged('INFO agent: probe: two becomes bad');

    expect(log.filter((line) => /starts|becomes/.test(line))).toEqual([
      'INFO agent: probe: starts with one',
      'INFO agent: probe: one becomes two',
      'INFO agent: probe: two becomes bad',
    ]);
    await eventually(
      () => handlers.states()[0]?.problem === 'cannot apply the new options: no such directory',
      () => JSON.stringify(handlers.states()),
    );
    expect((await handlers.failures(600_000)).errors).toEqual([
      expect.stringContaining('no such directory'),
    ]);

    await use('probe.mjs', { thread, with: 'two' });
    expect((await handlers.failures(600_000)).errors).toEqual([]);
  });

  test.each([
    ['the thread of the agent', false],
    ['a thread of its own', true],
  ])('learns in %s of a reload that leaves its entry unchanged', async (_, thread) => {
    const members = `
      onUser() {},
      onReload({ log }) {
        log.info('reloaded');
        throw new Error('no such file');
      }`;
    await configure('probe.mjs', members, { thread });
    await handlers.started(600_000);

    await use('probe.mjs', { thread });

    await logged("ERR agent: Error reloading plugin 'probe': no such file");
    expect(log.filter((line) => line.endsWith('reloaded'))).toHaveLength(1);
  });

  test.each([
    ['setup', () => new Promise<void>(() => {})],
    ['its stop function', () => ({ stop: () => new Promise<void>(() => {}) })],
  ])('does not delay shutdown for long when %s hangs', async (_, setup) => {
    const runner = new PluginRunner(
      { file: '', definition: { name: 'x', setup }, options: {} },
      'x',
      host,
    );
    void runner.start(Promise.resolve());
    await new Promise(setImmediate);

    await runner.stop(10);

    expect(log).toEqual(["WARN agent: No longer waiting for plugin 'x' to stop (10ms)"]);
  });

  test('logs a warning while its setup hangs', async () => {
    vi.useFakeTimers();
    try {
      const definition = { name: 'x', setup: () => new Promise<void>(() => {}) };
      const runner = new PluginRunner({ file: '', definition, options: {} }, 'x', host);
      void runner.start(Promise.resolve());

      await vi.advanceTimersByTimeAsync(30_000);

      const line =
        "WARN agent: Setup of plugin 'x' is still running; events are queued until it finishes";
      expect(log).toEqual([line]);
    } finally {
      vi.useRealTimers();
    }
  });

  test('shows that events are waiting for its setup', async () => {
    await configure(
      'patient.mjs',
      `setup: ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
       onUser() {}`,
    );

    for (const name of ['a', 'b']) handlers.take(new UserEvent({ name }));

    expect(handlers.states()).toMatchObject([{ state: 'starting', running: 0, waiting: 2 }]);
  });

  test('may reject its setup if it is stopped in the meantime', async () => {
    await configure(
      'patient.mjs',
      `setup: ({ log, signal }) => new Promise((resolve, reject) => {
         signal.addEventListener('abort', () => reject(signal.reason));
         log.info('waits');
       })`,
    );
    await logged('INFO agent: probe: waits');

    await handlers.stop();

    expect(log).toEqual(['INFO agent: probe: waits']);
  });

  test('finishes its work before its stop function runs', async () => {
    await configure(
      'busy.mjs',
      `setup: ({ log }) => ({ stop: () => log.info('closed') }),
       async onUser(event, { log, signal }) {
         log.info('works');
         await new Promise((resolve) => signal.addEventListener('abort', resolve));
         await new Promise((resolve) => setTimeout(resolve, 20));
         log.info('done');
       }`,
    );
    handlers.take(new UserEvent({ name: 'deploy' }));
    await logged('INFO agent: probe: works');

    await handlers.stop();

    expect(log.slice(-2)).toEqual(['INFO agent: probe: done', 'INFO agent: probe: closed']);
  });

  test('may throw anything, and handles the next event', async () => {
    await configure(
      'odd.mjs',
      `onUser({ text }, { log }) {
         if (text === 'object') throw Object.create(null);
         log.info(text);
       }`,
    );

    handlers.take(new UserEvent({ name: 'deploy', payload: 'object' }));
    handlers.take(new UserEvent({ name: 'deploy', payload: 'next' }));

    await logged('INFO agent: probe: next');
    expect(log).toContain("ERR agent: Error invoking plugin 'probe': [Object: null prototype] {}");
  });

  test('learns why its response was not sent', async () => {
    await configure('second.mjs', `onQuery: () => 'b'`);
    const reason = 'response already sent';
    const respond = () => Promise.reject(new Error(`failed to respond to key query: ${reason}`));

    handlers.take(new QueryEvent({ name: 'load', respond }));

    await logged(`ERR agent: Error invoking plugin 'probe': the response was not sent: ${reason}`);
  });

  test('that returns null sends no response', async () => {
    await configure('null.mjs', 'onQuery: () => null');
    const answers: unknown[] = [];
    const respond = async (answer?: unknown) => void answers.push(answer);

    handlers.take(new QueryEvent({ name: 'load', respond }));
    await eventually(
      () => handlers.states()[0]?.succeeded === 1,
      () => log.join('\n'),
    );

    expect(answers).toEqual([]);
  });

  test('sees its signal aborted at the timeout, which is counted separately from failures', async () => {
    await configure(
      'slow.mjs',
      `onUser: (event, { signal }) => new Promise((resolve, reject) =>
         signal.addEventListener('abort', () => reject(new Error('was aborted'))))`,
      { timeout: 30 },
    );

    handlers.take(new UserEvent({ name: 'deploy' }));

    await logged("ERR agent: Error invoking plugin 'probe': timed out after 30ms");
    expect(handlers.states()).toMatchObject([{ timedOut: 1, failed: 0 }]);
  });
});

// @module-tag ci
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterEvent, MemberEvent, UserEvent } from '@tserf/core';
import { type MemberMismatch, targetedEvent } from '@tserf/core/internal';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { EventGate, type GateOptions } from '../../src/handlers/event-gate.js';
import { EventJournal } from '../../src/handlers/event-journal.js';
import { HandlerQueue, type RunHandler } from '../../src/handlers/handler-queue.js';
import { statusProtocol } from '../../src/status/protocol.js';
import { testMember } from '../../src/testing/index.js';
import { incomingQuery, userEvent } from '../events.js';
import { eventually } from '../running.js';
import { HandlerCluster } from './handler-cluster.js';

const isWeb: MemberMismatch = ({ tags }) =>
  tags['role'] === 'web' ? undefined : `role=${tags['role']} does not match web`;
const change = (type: MemberEvent['type'], ...names: readonly string[]): MemberEvent => ({
  type,
  members: names.map((name) => testMember({ name })),
});

describe('from', () => {
  const host = {
    members: () => [
      testMember({ name: 'web-1', tags: { role: 'web' } }),
      testMember({ name: 'db-1', tags: { role: 'db' } }),
    ],
  };

  test.each([
    ['a query of a member with the tags', incomingQuery('load', { from: 'web-1' }), undefined],
    ['an event to some members', userEvent('deploy', { from: 'web-1', id: 1 }), undefined],
    ['a change of members', change('member-failed'), undefined],
    [
      'a query of another member',
      incomingQuery('load', { from: 'db-1' }),
      "query: load for 'x': its sender 'db-1' does not match 'from' (role=db does not match web)",
    ],
    [
      'a query of an unknown sender',
      incomingQuery('load', { from: 'a\n' }),
      "query: load for 'x': its sender 'a\\n' is not a known member",
    ],
    [
      'an event to all members',
      userEvent('deploy'),
      "user-event: deploy for 'x': it does not identify its sender (send it with tserf event -to)",
    ],
  ])('%s', (_what, event, refusal) => {
    const log: string[] = [];
    const next = vi.fn(async () => true);
    const options = { name: 'x', from: isWeb };
    const gate = new EventGate(options, next, { ...host, log: (_, text) => log.push(text) });

    void gate.take(event);

    expect(next).toHaveBeenCalledTimes(refusal === undefined ? 1 : 0);
    expect(log).toEqual(refusal === undefined ? [] : [`agent: Ignoring ${refusal}`]);
  });
});

describe('coalesce', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  async function sendSix(options: Partial<GateOptions>): Promise<string[]> {
    const handled: string[] = [];
    const next = async (event: ClusterEvent) => handled.push((event as UserEvent).text) > 0;
    const gate = new EventGate({ name: 'x', ...options }, next, { members: () => [], log() {} });
    for (let ltime = 1; ltime <= 6; ltime += 1) {
      void gate.take(userEvent('purge', { ltime, text: `${ltime}`, coalesce: true }));
      await vi.advanceTimersByTimeAsync(100);
    }
    await vi.advanceTimersByTimeAsync(5_000);
    return handled;
  }

  test('is off by default', async () => {
    expect(await sendSix({})).toEqual(['1', '2', '3', '4', '5', '6']);
  });

  test('passes the first and the latest event', async () => {
    expect(await sendSix({ coalesce: true })).toEqual(['1', '6']);
  });

  test('tells the other candidates of a `single` handler which events need no run', async () => {
    const single = { take: vi.fn(async () => true), skip: vi.fn() };

    await sendSix({ coalesce: true, single: () => single });

    expect(single.skip.mock.calls.map(([{ text }]) => text)).toEqual(['2', '3', '4', '5']);
    expect(single.take).toHaveBeenCalledTimes(2);
  });
});

describe('once', () => {
  let dir: string;
  beforeAll(() => {
    dir = mkdtempSync(join(tmpdir(), 'tserf-once-'));
  });
  afterAll(() => rmSync(dir, { recursive: true }));

  /** Creates the handler as the agent does at each start. */
  function start(name: string, run: RunHandler) {
    const ending = new AbortController();
    const log = () => {};
    const retry = { attempts: 2, delayMs: 1, maxDelayMs: 1 };
    const options = { name, kind: 'script' as const, concurrency: 2, queueLimit: 1, retry };
    const host = { log, ending: ending.signal };
    const queue = new HandlerQueue({ ...options, timeoutMs: undefined }, run, host);
    const journal = new EventJournal(join(dir, name), { log, warnUnreadable() {} });
    const runs: Promise<boolean>[] = [];
    const next = (event: ClusterEvent) => {
      const run = queue.add(event);
      runs.push(run);
      return run;
    };
    const gate = new EventGate({ name, journal }, next, { members: () => [], log });
    return {
      /**
       * Delivers events and waits for the handler to finish. Resolves to the number of events that
       * the handler received.
       */
      async take(...events: readonly ClusterEvent[]): Promise<number> {
        for (const event of events) void gate.take(event);
        return (await Promise.all(runs.splice(0))).length;
      },
      end: () => ending.abort(),
    };
  }
  const succeed: RunHandler = async () => {};

  test('allows retries, and counts an event as handled when they are exhausted', async () => {
    const fail = vi.fn(async () => Promise.reject(new Error('no')));
    expect(await start('retries', fail).take(userEvent('a'), userEvent('a'))).toBe(1);
    expect(fail).toHaveBeenCalledTimes(3);

    expect(await start('retries', fail).take(userEvent('a', { isReplayed: true }))).toBe(0);
  });

  test('handles a new event that looks like one from before the clock started over', async () => {
    expect(await start('clock', succeed).take(userEvent('a'))).toBe(1);

    expect(await start('clock', succeed).take(userEvent('a'))).toBe(1);
  });

  test('handles an event again if shutdown interrupted its run', async () => {
    const hang: RunHandler = (_event, signal) =>
      new Promise((_resolve, reject) => {
        signal.addEventListener('abort', () => reject(new Error('aborted')));
      });
    const first = start('interrupted', hang);
    const interrupted = first.take(incomingQuery('a', { id: 7 }));
    first.end();
    await interrupted;

    const second = start('interrupted', succeed);
    expect(await second.take(incomingQuery('a', { id: 7 }))).toBe(1);
    expect(await second.take(incomingQuery('a', { id: 7 }))).toBe(0);
    expect(await second.take(incomingQuery('a', { id: 8 }))).toBe(1);
  });

  test('distinguishes a targeted event from a broadcast with the same Lamport time', async () => {
    const handler = start('targeted', succeed);
    const toSome = userEvent('a', { ltime: 5, from: 'x', id: 1 });

    expect(await handler.take(userEvent('a', { ltime: 5 }))).toBe(1);
    expect(await handler.take(toSome)).toBe(1);
    expect(await handler.take(toSome)).toBe(0);
  });

  test('does not apply to membership events', async () => {
    expect(await start('members', succeed).take(change('member-join'), change('member-join'))).toBe(
      2,
    );
  });
});

describe('in a cluster', () => {
  test('one agent handles a deploy from CI, and the next takes over when it fails', async () => {
    await using cluster = new HandlerCluster();
    const script = `echo $SERF_SELF_NAME $SERF_EVENT >>${cluster.dir}/written`;
    const on = ['user:deploy', 'member-failed'];
    const entry = { name: 'deploy', script, on, from: { role: 'ci' }, once: true, single: true };
    const agents = new Map();
    for (const name of ['ci', 'b', 'a', 'c']) {
      const role = name === 'ci' ? 'ci' : 'web';
      const where = { role: 'web' };
      agents.set(name, await cluster.start(name, [{ ...entry, where }], { tags: { role } }));
    }
    await cluster.untilAllAgree();
    const { name, filterTags } = targetedEvent('deploy');

    await agents.get('ci').query(name, undefined, { filterTags });
    // A run that is still in progress when its agent stops is repeated by the next one.
    await eventually(() => agents.get('a').handlers()[0]?.succeeded === 1);
    await agents.get('ci').event('deploy', undefined, false);
    await cluster.untilLogged("user-event: deploy for 'deploy': it does not identify its sender");
    await cluster.stop('a');
    await cluster.untilLines(2);

    // For the key 'deploy', the failover order is a, c, b.
    expect(cluster.lines()).toEqual(['a user', 'c member-failed']);
  }, 120_000);

  test('an event that is sent to an offline agent is handled once it is online', async () => {
    await using cluster = new HandlerCluster();
    const source = `export default {
      name: 'slow',
      setup: (context) => context.event('early').then(() => new Promise((resolve) => setTimeout(resolve, 500))),
    };`;
    writeFileSync(join(cluster.dir, 'slow.mjs'), source);
    const script = `echo $SERF_USER_EVENT >>${cluster.dir}/written`;

    await cluster.start('a', [{ use: './slow.mjs' }, { script, on: 'user', single: true }]);

    await cluster.untilLines(1);
    expect(cluster.lines()).toEqual(['early']);
  }, 60_000);

  test('a reload that removes `single` keeps the queued events', async () => {
    await using cluster = new HandlerCluster();
    const entry = { name: 'job', script: `cat >>${cluster.dir}/written; sleep 0.3`, on: 'user' };
    const agent = await cluster.start('a', [{ ...entry, single: true }]);
    for (const text of '123') await agent.event('job', Buffer.from(text), false);

    await cluster.reload('a', [entry]);

    await cluster.untilLines(3);
    expect(cluster.lines().sort()).toEqual([...'123']);
  }, 60_000);

  test("an agent's status shows that another has dropped events, even without plugins", async () => {
    await using cluster = new HandlerCluster();
    await cluster.start('a', [{ name: 'slow', script: 'sleep 600', on: 'user', queue: 0 }]);
    const other = await cluster.start('b');

    for (const text of '12') await other.event('job', Buffer.from(text), false);

    await vi.waitFor(
      async () => {
        const { nodes } = await other.call(statusProtocol.requests.status, {});
        expect(nodes.find(({ name }) => name === 'a')?.warnings).toMatchObject([
          { name: 'handler.slow' },
        ]);
      },
      { timeout: 30_000, interval: 250 },
    );
  }, 60_000);

  test('the same event runs again with `once` after the only agent has restarted', async () => {
    await using cluster = new HandlerCluster();
    const script = `echo $SERF_USER_LTIME >>${cluster.dir}/written`;
    const handlers = [{ name: 'deploy', script, on: 'user', once: true }];
    for (const count of [1, 2]) {
      const agent = await cluster.start('a', handlers);
      await agent.event('deploy', undefined, false);
      await eventually(() => agent.handlers()[0]?.succeeded === 1);
      await cluster.stop('a');

      expect(cluster.lines()).toEqual(Array(count).fill('1'));
    }
  }, 60_000);

  test('an entry gets every event, while a Serf-style script gets them coalesced', async () => {
    await using cluster = new HandlerCluster();
    const agent = await cluster.start('a', [
      { script: `cat >>${cluster.dir}/written`, on: 'user' },
    ]);
    await agent.reload({ ...agent.config, eventHandlers: [`user=cat >>${cluster.dir}/serf`] });

    await Promise.all([...'123456'].map((page) => agent.event('purge', Buffer.from(page), true)));

    await eventually(() =>
      [cluster.lines(), cluster.lines('serf')].every((all) => all.includes('6')),
    );
    expect(cluster.lines()).toEqual([...'123456']);
    expect(cluster.lines('serf').length).toBeLessThan(6);
  }, 60_000);

  test('an event that is replayed after a restart is not handled again with `once`', async () => {
    await using cluster = new HandlerCluster();
    const write = `echo $SERF_USER_EVENT >>${cluster.dir}/written`;
    const handlers = [{ name: 'deploy', script: write, on: 'user', once: true }];
    const sender = await cluster.start('sender');
    const worker = await cluster.start('worker', handlers);
    await sender.event('first', undefined, false);
    await eventually(() => worker.handlers()[0]?.succeeded === 1);

    await cluster.stop('worker');
    await sender.event('second', undefined, false);
    await cluster.start('worker', handlers, { replay: true });

    await cluster.untilLogged(
      "Skipping user-event: first for 'deploy', which has already handled it",
    );
    await cluster.untilLines(2);
    expect(cluster.lines()).toEqual(['first', 'second']);
  }, 60_000);
});

// @module-tag ci
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterEvent, MemberEvent } from '@tserf/core';
import { type MemberMismatch, Ownership, targetedEvent } from '@tserf/core/internal';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { EventGate } from '../../src/handlers/event-gate.js';
import { EventJournal } from '../../src/handlers/event-journal.js';
import { HandlerQueue, type RunHandler } from '../../src/handlers/handler-queue.js';
import { testMember } from '../../src/testing/index.js';
import { incomingQuery, userEvent } from '../events.js';
import { HandlerCluster } from './handler-cluster.js';

const isWeb: MemberMismatch = ({ tags }) =>
  tags['role'] === 'web' ? undefined : `role=${tags['role']} does not match web`;
const change = (type: MemberEvent['type'], ...names: readonly string[]): MemberEvent => ({
  type,
  members: names.map((name) => testMember({ name })),
});

const noPeers = { ownersOf: () => [] };

describe('from', () => {
  const host = {
    peers: noPeers,
    self: () => ({ name: 'self' }),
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
    const options = { name: 'x', from: isWeb, oneOf: undefined, journal: undefined };
    const gate = new EventGate(options, next, { ...host, log: (_, text) => log.push(text) });

    void gate.take(event);

    expect(next).toHaveBeenCalledTimes(refusal === undefined ? 1 : 0);
    expect(log).toEqual(refusal === undefined ? [] : [`agent: Ignoring ${refusal}`]);
  });
});

/**
 * Simulates members that share a handler with `single: true` and `where: { role: web }`. Each
 * member has its own view of the others. For this handler's name, the failover order is a, b, c, d.
 */
class World {
  readonly runs: string[] = [];
  readonly #gates = new Map<string, EventGate>();
  readonly log: string[] = [];
  readonly #unfit = new Set<string>();
  readonly #leaving = new Set<string>();
  readonly #failed = new Map<string, Set<string>>();

  constructor(names: readonly string[], { others = [] as readonly string[], quorum = 1 } = {}) {
    for (const self of names) {
      const failed = new Set<string>();
      const viewOf = (role: string) => (name: string) =>
        testMember({
          name,
          tags: { role, ...(this.#unfit.has(name) && { unfit: 'blocked' }) },
          status: failed.has(name) ? 'failed' : this.#leaving.has(name) ? 'leaving' : 'alive',
        });
      const members = () => [...others.map(viewOf('db')), ...names.map(viewOf('web'))];
      const host = {
        self: () => ({ name: self }),
        members,
        peers: new Ownership({ members, excluded: () => undefined, listenerFailed() {} }),
        log: (_: string, text: string) => void this.log.push(text),
      };
      const next = async (event: ClusterEvent) => {
        this.runs.push(`${self}: ${'members' in event ? event.type : event.name}`);
        return true;
      };
      const options = {
        name: 'job-50',
        from: undefined,
        oneOf: { where: isWeb, quorum },
        journal: undefined,
      };
      this.#gates.set(self, new EventGate(options, next, host));
      this.#failed.set(self, failed);
    }
  }

  /** Delivers an event to these members. */
  async send(event: ClusterEvent, receivers: Iterable<string> = this.#gates.keys()): Promise<void> {
    for (const name of receivers) await this.#gates.get(name)?.take(event);
  }

  /** Tells all members that one has become unfit. */
  block(name: string): void {
    this.#unfit.add(name);
    for (const gate of this.#gates.values()) gate.takeOver();
  }

  recover(name: string): void {
    this.#unfit.delete(name);
    for (const gate of this.#gates.values()) gate.takeOver();
  }

  /** Tells all members that one is leaving. */
  leave(name: string): void {
    this.#leaving.add(name);
    for (const gate of this.#gates.values()) gate.takeOver();
  }

  /** Makes the `witnesses` detect that a member has failed. */
  async fail(name: string, witnesses: readonly string[]): Promise<void> {
    const event = change('member-failed', name);
    for (const witness of witnesses) {
      this.#failed.get(witness)?.add(name);
      this.#gates.get(witness)?.takeOver();
    }
    await this.send(event, witnesses);
  }
}

describe('single', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  test('the owner among the live members that match `where` handles an event', async () => {
    const world = new World(['c', 'b', 'd'], { others: ['a'] });

    await world.send(userEvent('one'));
    await world.fail('b', ['c', 'd']);
    vi.advanceTimersByTime(60_000);
    await world.send(userEvent('two'), ['c', 'd']);

    expect(world.runs).toEqual(['b: one', 'c: one', 'c: member-failed', 'c: two']);
  });

  test('an event is not lost while a member that has failed still counts as alive', async () => {
    const world = new World(['a', 'b', 'c']);

    // The first two members are already dead.
    await world.send(userEvent('one'), ['c']);
    vi.advanceTimersByTime(8_000);
    await world.fail('b', ['c']);
    expect(world.runs).toEqual([]);
    vi.advanceTimersByTime(4_000);
    await world.fail('a', ['c']);

    expect(world.runs).toEqual(['c: one', 'c: member-failed', 'c: member-failed']);
  });

  test('old events and queries are not handled again on failover', async () => {
    const world = new World(['a', 'b']);

    await world.send(userEvent('old'));
    vi.advanceTimersByTime(31_000);
    await world.send(incomingQuery('load'));
    await world.fail('a', ['b']);

    expect(world.runs).toEqual(['a: old', 'a: load', 'b: member-failed']);
  });

  test('the successor of a member that leaves takes over only the events of its last second', async () => {
    const world = new World(['a', 'b', 'c']);

    await world.send(userEvent('one'));
    vi.advanceTimersByTime(2_000);
    // The owner has begun to leave, but the others don't know it yet.
    await world.send(userEvent('two'), ['b', 'c']);
    vi.advanceTimersByTime(200);
    world.leave('a');

    expect(world.runs).toEqual(['a: one', 'b: two']);
  });

  test('in a partition, one member on each side handles an event', async () => {
    const world = new World(['a', 'b', 'c', 'd']);
    for (const [one, other] of [
      ['ab', 'cd'],
      ['cd', 'ab'],
    ] as const)
      for (const name of one) await world.fail(name, [...other]);
    world.runs.length = 0;

    await world.send(userEvent('one'));

    expect(world.runs).toEqual(['a: one', 'c: one']);
  });

  test('the successor of an unfit member takes over its recent events, and the later ones', async () => {
    const world = new World(['a', 'b', 'c']);

    await world.send(userEvent('one'), ['b', 'c']);
    world.block('c');
    expect(world.runs).toEqual([]);
    world.block('a');
    await world.send(userEvent('two'));

    expect(world.runs).toEqual(['b: one', 'b: two']);
  });

  test('a member that recovers takes over the recent events of one that is still unfit', async () => {
    const world = new World(['a', 'b']);
    for (const name of 'ab') world.block(name);
    await world.send(userEvent('one'), ['b']);

    world.recover('b');

    expect(world.runs).toEqual(['b: one']);
  });

  test('only the side of a partition that has the quorum handles an event', async () => {
    const world = new World(['a', 'b', 'c'], { others: ['x', 'y'], quorum: 2 });
    await world.fail('a', ['b', 'c']);
    for (const name of 'bc') await world.fail(name, ['a']);
    world.runs.length = 0;

    await world.send(userEvent('one'));

    expect(world.runs).toEqual(['b: one']);
    expect(world.log.at(-1)).toBe(
      "agent: Ignoring user-event: one for 'job-50': it needs 2 live members that match 'where', and has 1",
    );
  });

  test('a join is handled by an existing member', async () => {
    const world = new World(['a', 'b', 'c']);

    await world.send(change('member-join', 'a'), ['b', 'c']);
    // To a new member, everyone appears to be joining.
    await world.send(change('member-join', 'a', 'b', 'c'), ['c']);

    expect(world.runs).toEqual(['b: member-join']);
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
    const members = { self: () => ({ name: 'self' }), members: () => [], peers: noPeers };
    const gate = new EventGate({ name, from: undefined, oneOf: undefined, journal }, next, {
      ...members,
      log,
    });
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

    expect(await start('retries', fail).take(userEvent('a'))).toBe(0);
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
    await cluster.untilLines(1);
    await agents.get('ci').event('deploy', undefined, false);
    await cluster.untilLogged("user-event: deploy for 'deploy': it does not identify its sender");
    await cluster.stop('a');
    await cluster.untilLines(3);

    // For the key 'deploy', the failover order is a, c, b. The successor repeats any work that the
    // owner may not have finished.
    expect(cluster.lines()).toEqual(['a user', 'c user', 'c member-failed']);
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

  test('an event that is replayed after a restart is not handled again with `once`', async () => {
    await using cluster = new HandlerCluster();
    const write = `echo $SERF_USER_EVENT >>${cluster.dir}/written; echo done`;
    const handlers = [{ name: 'deploy', script: write, on: 'user', once: true }];
    const sender = await cluster.start('sender');
    await cluster.start('worker', handlers);
    await sender.event('first', undefined, false);
    await cluster.untilLogged('script output: done');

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

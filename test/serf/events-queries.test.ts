// @module-tag ci
// @module-tag needs/serf
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { KeyError, type KeyReport, type QueryOptions, type QueryUpdate } from '@tserf/client';
import { Cluster } from '@tserf/core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import {
  allSee,
  lastOf,
  ours,
  plainAndEncrypted,
  startJoined,
  statuses,
  theirs,
} from '../harness/mixed.ts';
import { killAll } from '../harness/processes.ts';
import { EventRecorder, hex } from './event-recorder.ts';

const serf = serfUnderTest();
const keys = [
  'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=',
  'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=',
  '5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4=',
] as const;

const open: EventRecorder[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map(({ client }) => client.close()));
});

async function listenToAll(agents: readonly Agent[]): Promise<EventRecorder[]> {
  const all = await Promise.all(agents.map((agent) => EventRecorder.attach(agent)));
  open.push(...all);
  return all;
}

/**
 * How long to wait for an event to arrive. Gossip sends each message to a few random members at a
 * time, and about one message in a hundred misses a member. That member receives the event in the
 * next push/pull, which each node starts every 30 s.
 */
const eventArrivalMs = 75_000;

/** Contains every byte value, so it is not valid UTF-8. */
const binary = Uint8Array.from({ length: 300 }, (_, index) => (index * 7) % 256);

test.each(plainAndEncrypted)(
  'a Serf agent answers a direct query of a $form cluster',
  async ({ flags }) => {
    const answering = [...flags, '-event-handler=query:size=wc -c'];
    const theirs = await Agent.start(serf, { node: 'theirs', flags: answering });
    const encryptionKey = flags[0]?.replace('-encrypt=', '');
    await using cluster = await Cluster.start({
      node: 'ours',
      bind: '127.0.0.1:0',
      join: [theirs.gossip],
      ...(encryptionKey && { encryptionKey }),
    });

    const options = { filterNodes: ['theirs'], isDirect: true, timeoutMs: 60_000 };
    const query = await cluster.query('size', 'x'.repeat(50_000), options);
    const { responses, early } = await query.finished;

    // Scripts receive the payload with a trailing newline.
    expect(responses.map(({ from, text }) => [from, text.trim()])).toEqual([['theirs', '50001']]);
    expect(early).toBe(true);
    await killAll();
  },
);

describe.each(plainAndEncrypted)('in a mixed $form cluster', ({ flags }) => {
  let agents: Agent[];
  beforeAll(async () => {
    agents = await startJoined(3, flags);
  }, 120_000);
  afterAll(killAll);

  test('every event reaches every agent exactly once, with its payload unchanged', async () => {
    const all = await listenToAll(agents);
    const expected: string[] = [];

    for (const { agent, client } of all) {
      for (const coalesce of [false, true]) {
        const name = `${agent.node}-${coalesce ? 'coalesced' : 'alone'}`;
        await client.event(name, binary, { coalesce });
        expected.push(`${name} ${hex(binary)}`);
      }
      await client.event(`${agent.node}-empty`);
      expected.push(`${agent.node}-empty `);
    }

    await eventually(
      () => {
        for (const { agent, events } of all)
          expect([...events].sort(), agent.node).toEqual([...expected].sort());
      },
      { withinMs: eventArrivalMs },
    );
    await sleep(3_000);
    for (const { agent, events } of all) expect(events, agent.node).toHaveLength(expected.length);
  });

  test('every query gets one ack and one response from each member that matches its filters', async () => {
    const all = await listenToAll(agents);
    const nodes = all.map(({ agent }) => agent.node).sort();
    const firstTwo = nodes.filter((node) => /-[12]$/.test(node));
    for (const each of all) each.answer = ({ payload }) => `${each.agent.node}:${hex(payload)}`;

    for (const { agent, client } of all) {
      /**
       * Retries the query until gossip reaches all members, because push/pull doesn't carry
       * queries.
       */
      const expectResponsesFrom = async (wanted: readonly string[], options: QueryOptions) => {
        const isAcked = options.requestAck !== false;
        const expected = {
          acks: isAcked ? wanted : [],
          answers: wanted.map((node) => `${node}:${hex(binary)}`),
        };
        let attempt = 0;
        await eventually(
          async () => {
            attempt += 1;
            const query = await client.query(`${agent.node} ${attempt}`, binary, {
              requestAck: true,
              timeoutMs: 2_500,
              ...options,
            });
            const { acks, answers } = await summary(query);
            for (const list of [acks, answers]) expect(new Set(list).size).toBe(list.length);
            expect(wanted).toEqual(expect.arrayContaining(acks));
            expect({ acks, answers }, agent.node).toEqual(expected);
          },
          { withinMs: 60_000, everyMs: 10 },
        );
      };
      await expectResponsesFrom(nodes, {});
      await expectResponsesFrom(firstTwo, {
        relayFactor: 3,
        filterTags: { node: '^t?serf-[12]$' },
      });
      await expectResponsesFrom(['serf-3', 'tserf-3'], {
        filterNodes: ['tserf-3', 'serf-3'],
        requestAck: false,
      });
    }
  });

  test('`serf query` prints a 100 kB response from tserf in full', async () => {
    const [mine] = await listenToAll([ours(agents)[1]]);
    const large = Array.from({ length: 20_000 }, (_, index) => `${10_000 + (index % 90_000)}`).join(
      '',
    );
    (mine as EventRecorder).answer = () => large;

    for (const asker of [theirs(agents)[0], ours(agents)[0]]) {
      const flags = [`-rpc-addr=${asker.rpc}`, '-format=json', '-no-ack', '-timeout=3s'];
      // Retry the query, because gossip can miss a member.
      await eventually(
        async () => {
          const { code, stdout } = await call(serf, 'query', ...flags, 'dump');
          expect(code, stdout).toBe(0);
          expect(JSON.parse(stdout).Responses).toEqual({ [ours(agents)[1].node]: large });
        },
        { withinMs: 60_000 },
      );
    }
  });
});

async function summary(query: AsyncIterable<QueryUpdate>) {
  const acks: string[] = [];
  const answers: string[] = [];
  for await (const update of query) {
    if (update.type === 'ack') acks.push(update.from);
    else answers.push(Buffer.from(update.payload ?? []).toString());
  }
  return { acks: acks.sort(), answers: answers.sort() };
}

afterAll(killAll);

test('key changes from tserf and from Serf reach all agents and their keyring files', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-interop-keys-'));
  const file = (node: string) => join(dir, node);
  const agents: Agent[] = [];
  for (const index of [1, 2, 3]) {
    for (const line of [tserf, serf]) {
      const node = `${line.kind}-${index}`;
      writeFileSync(file(node), JSON.stringify([keys[0]]), { mode: 0o600 });
      agents.push(await Agent.start(line, { node, flags: [`-keyring-file=${file(node)}`] }));
    }
  }
  const [first, ...rest] = agents as [Agent, ...Agent[]];
  for (const agent of rest) expect(await agent.join(first)).toMatchObject({ code: 0 });
  await allSee(agents, statuses(agents, 'alive'));
  const all = await listenToAll(agents);

  for (const [initiator, oldKey, newKey] of [
    [lastOf(agents, serf), keys[0], keys[1]],
    [lastOf(agents, tserf), keys[1], keys[2]],
  ] as const) {
    const { client } = all.find(({ agent }) => agent === initiator) as EventRecorder;
    /**
     * Retries a key command until all members respond. Key commands are sent as queries, and gossip
     * can miss a member.
     */
    const untilAllRespond = (run: () => Promise<KeyReport>) =>
      eventually(
        async () => {
          const report = await run();
          expect(report).toMatchObject({ numNodes: 6, numResponses: 6, numErrors: 0 });
          return report.keys;
        },
        { withinMs: 60_000 },
      );
    await untilAllRespond(() => client.installKey(newKey));
    expect(await untilAllRespond(() => client.listKeys())).toEqual({ [oldKey]: 6, [newKey]: 6 });
    const refused = await client.removeKey(oldKey).catch((error: unknown) => error);
    expect(refused).toBeInstanceOf(KeyError);
    expect(refused).toMatchObject({
      message: expect.stringMatching(/^[56]\/6 nodes reported fail/),
    });
    await untilAllRespond(() => client.useKey(newKey));
    await untilAllRespond(() => client.removeKey(oldKey));

    for (const { client: each } of all)
      expect(await untilAllRespond(() => each.listKeys())).toEqual({ [newKey]: 6 });
    await eventually(
      () => {
        for (const { node } of agents)
          expect(JSON.parse(readFileSync(file(node), 'utf8')), node).toEqual([newKey]);
      },
      { withinMs: 60_000 },
    );
    await client.event('changed', newKey);
    await eventually(
      () => {
        for (const { agent, events } of all)
          expect(events, agent.node).toContain(`changed ${hex(Buffer.from(newKey))}`);
      },
      { withinMs: eventArrivalMs },
    );
  }
  await allSee(agents, statuses(agents, 'alive'));
  rmSync(dir, { recursive: true });
});

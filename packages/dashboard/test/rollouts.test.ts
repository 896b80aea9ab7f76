// @module-tag ci
import { fileURLToPath } from 'node:url';
import { handlerConfig } from '@tserf/agent';
import { Client } from '@tserf/client';
import { Operator, type Plan, requestsOf, rolloutProtocol } from '@tserf/rollout/protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Change, historySchema, stateSchema } from '../src/api/schemas.js';
import { follow, serve } from './served-agent.js';

const patient = { timeout: 60_000, interval: 100 };
const plan: Plan = { canary: 1, batch: '1', maxFailures: 0 };
const use = fileURLToPath(new URL('fixtures/dial.ts', import.meta.url));

/** Starts an agent with the dashboard and the real rollout engine. */
async function startNode(node: string, broken: readonly string[] = []) {
  const handlers = [handlerConfig({ name: 'dial', use, with: { unsigned: true, broken } })];
  const { agent, json, request } = await serve({ node, handlers });
  const client = await Client.connect({ address: `127.0.0.1:${agent.rpcAddress?.port}` });
  onTestFinished(() => client.close());
  const requests = requestsOf(rolloutProtocol('dial'), (call, input) => client.call(call, input));
  const { token } = agent.access.grant('test', ['read', 'monitor', 'plugin:dial']);
  const headers = { authorization: `Bearer ${token}` };
  const operator = new Operator({ requests, by: 'ada' });
  return {
    request,
    join: async (other: { readonly address: string }) => void (await agent.join([other.address])),
    address: `127.0.0.1:${agent.bindAddress.port}`,
    async rollOut(version: string, pace = plan) {
      const change = { type: 'update', resource: 'volume', version, content: {}, to: {} } as const;
      return (await operator.submit(change, pace, { waits: true })).rollout;
    },
    /** Resolves to the resource once it matches `part`. */
    shows: (part: object) =>
      vi.waitFor(async () => {
        const [resource] = stateSchema.parse(await json('/api/state', headers)).resources;
        expect(resource).toMatchObject(part);
        return resource;
      }, patient),
    post: async (path: string, body: object) => (await request(path, body, headers)).status,
    async problemsOf(name: string) {
      const { nodes } = stateSchema.parse(await json('/api/state', headers));
      return nodes.find((each) => each.name === name)?.problems;
    },
    timeline: async () =>
      historySchema.parse(await json('/api/history?kind=release,event')).entries,
  };
}

test('a paused rollout is shown, but no request changes it, even in an unsigned cluster', async () => {
  const [one, two] = await Promise.all([startNode('one'), startNode('two')]);
  await two.join(one);
  const spec = await one.rollOut('1');
  const rollout = await one.rollOut('2', { ...plan, pauseMs: 600_000 });
  const paused = { id: rollout, pausedUntil: expect.any(Number), counts: { done: 1, waiting: 1 } };
  await two.shows({ rollout: paused });

  const resource = { kind: 'dial', resource: 'volume' };
  for (const path of ['/api/promote', '/api/cancel', '/api/restart'])
    expect(await two.post(path, { ...resource, rollout })).toBe(404);
  expect(await two.post('/api/rollback', { ...resource, spec })).toBe(404);

  await two.shows({ spec: { id: spec }, rollout: paused });
});

test('a failed reconciliation shows its output, and appears once in the timeline', async () => {
  const [one, late] = await Promise.all([startNode('one'), startNode('late', ['1'])]);
  const { events } = follow<Change>(await one.request('/api/changes'));
  await one.shows({ spec: { id: await one.rollOut('1') } });

  await late.join(one);

  const failure = {
    name: 'late',
    reconciliation: 'failed',
    problem: expect.stringContaining('the dial is stuck'),
    output: 'password=secret',
  };
  await one.shows({ nodes: expect.arrayContaining([expect.objectContaining(failure)]) });
  const behind = { kind: 'warning', name: 'behind', reason: failure.problem };
  await vi.waitFor(
    async () =>
      expect(await one.problemsOf('late')).toContainEqual(expect.objectContaining(behind)),
    patient,
  );
  expect(await one.problemsOf('late')).toMatchObject([behind]);
  const entries = [
    { kind: 'release', type: 'failed', action: 'reconcile', nodes: ['late'] },
    { kind: 'release', type: 'succeeded', action: 'update' },
    { kind: 'release', type: 'started' },
  ];
  await vi.waitFor(async () => expect(await one.timeline()).toMatchObject(entries), patient);
  const streamed = events.flatMap(({ entries = [] }) => entries);
  expect(streamed.filter(({ kind }) => kind === 'event')).toEqual([]);
});

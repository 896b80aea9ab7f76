// @module-tag ci
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { fileURLToPath } from 'node:url';
import { type AgentOptions, handlerConfig } from '@tserf/agent';
import { Recorder } from '@tserf/agent/http';
import { Cluster } from '@tserf/core';
import { pause } from '@tserf/core/internal';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  type Change,
  detailSchema,
  type Run,
  serviceDetailSchema,
  stateSchema,
  statusSchema,
} from '../src/api/schemas.js';
import { sendEvent } from '../src/server/routes/bodies.js';
import { follow, serve, temporaryDir, tokens } from './served-agent.js';

const patient = { timeout: 60_000 };
const as = (token: string) => ({ authorization: `Bearer ${token}` });
const like = (part: object) => expect.objectContaining(part);

const kind = { command: 'flag', noun: 'feature flag' };

/** Returns the settings for an agent that runs a plugin from `fixtures/`. */
function withPlugin(name: string, options?: object) {
  const use = fileURLToPath(new URL(`fixtures/${name}.ts`, import.meta.url));
  return { handlers: [handlerConfig({ name, use, with: options })] };
}

/** Starts two agents. Only the first one serves HTTP. */
async function pair(dbOptions: Partial<AgentOptions> = {}) {
  const [web, { agent: db }] = await Promise.all([
    serve(),
    serve({ node: 'db/1', httpAddr: '', tags: { role: 'db' }, ...dbOptions }),
  ]);
  await web.agent.join([`127.0.0.1:${db.bindAddress.port}`]);
  return { ...web, db };
}

test('a stream sends the full state, followed by changes', async () => {
  const { request, db } = await pair();
  const { events } = follow<Change>(await request('/api/changes'));
  const all = (part: 'nodes' | 'entries') =>
    events.slice(1).flatMap((change): object[] => change[part] ?? []);

  await db.updateTags({ set: { down: 'postgres' } });
  await vi.waitFor(
    () => expect(all('entries')).toContainEqual(like({ type: 'down', name: 'postgres' })),
    patient,
  );
  await db.leave();
  await vi.waitFor(
    () => expect(all('nodes')).toContainEqual(like({ status: 'left', since: expect.any(Number) })),
    patient,
  );

  expect(stateSchema.parse(events[0]).nodes).toHaveLength(2);
  expect(all('nodes')).toContainEqual(like({ problems: [{ kind: 'service', name: 'postgres' }] }));
});

test('the state and its changes include the status headline and services', async () => {
  const { request, json, ask, db } = await pair();
  const { events } = follow<Change>(await request('/api/changes'));

  await db.updateTags({ set: { down: 'postgres' } });

  const headline = { level: 'critical', text: 'postgres is down.' };
  const services = [like({ name: 'postgres', state: 'outage', serving: 0, total: 1 })];
  await vi.waitFor(() => expect(events).toContainEqual(like({ headline, services })), patient);
  expect(stateSchema.parse(await json('/api/state'))).toMatchObject({ headline, services });
  expect(statusSchema.parse(await json('/api/status'))).toMatchObject({ headline, services });
  expect(serviceDetailSchema.parse(await json('/api/services/postgres'))).toEqual({ checks: [] });
  expect((await ask('/api/services/redis')).status).toBe(404);
});

test("shows another node's warning with its message, also in the timeline", async () => {
  const { json, db } = await pair(withPlugin('backup'));

  await db.event('backup', Buffer.from('huge'), false);

  const problems = [like({ kind: 'warning', name: 'backup', reason: 'the bucket is almost full' })];
  await vi.waitFor(async () => {
    const { nodes } = stateSchema.parse(await json('/api/state'));
    expect(nodes).toContainEqual(like({ name: 'db/1', problems }));
    const { entries } = await json('/api/history?kind=node');
    expect(entries).toContainEqual(like({ type: 'warning', name: 'backup' }));
  }, patient);
});

test('a node without plugins reports its load, memory and disk', async () => {
  const { json } = await pair();
  const load = Array(3).fill(expect.any(Number));
  const usage = { used: expect.any(Number), total: expect.any(Number) };

  await vi.waitFor(async () => {
    const { nodes } = stateSchema.parse(await json('/api/state'));
    expect(nodes).toContainEqual(
      like({ name: 'db/1', load, cores: expect.any(Number), memory: usage, disk: usage }),
    );
  }, patient);
});

test("shows the counters, gauges and timeline entries of another node's plugin", async () => {
  const { json, request, db } = await pair(withPlugin('backup'));
  const { events } = follow<Change>(await request('/api/changes'));
  const entry = like({
    kind: 'plugin',
    type: 'warning',
    name: 'backup',
    title: 'Backed up photos',
    nodes: ['db/1'],
    by: 'ada',
    facts: { Bucket: 'cold', 'Reported by': 'backup on db/1' },
  });

  await db.event('backup', Buffer.from('photos'), false);

  await vi.waitFor(
    () => expect(events.flatMap(({ entries = [] }) => entries)).toContainEqual(entry),
    patient,
  );
  const search = async (parameters: string) => (await json(`/api/history?${parameters}`)).entries;
  expect(await search('kind=plugin&node=db/1&text=PHOTOS+cold')).toEqual([entry]);
  expect(await search('kind=plugin&node=web-1')).toEqual([]);
  expect(detailSchema.parse(await json('/api/nodes/db%2F1')).handlers).toMatchObject([
    {
      counters: { runs: 1 },
      gauges: [{ name: 'size_bytes', value: 1_500, labels: { volume: 'photos' } }],
    },
  ]);
  expect((await json('/api/state')).nodes).toContainEqual(like({ queries: ['last-backup'] }));
});

test('a query shows when each ack and each response arrived', async () => {
  const { request, json, db } = await pair();
  db.onQuery('echo', ({ text }) => pause(300).then(() => text));

  const response = await request('/api/query', {
    name: 'echo',
    payload: 'hi',
    to: { role: 'db' },
    timeoutMs: 600_000,
  });
  const run = (await follow<Run>(response).ended).at(-1);

  expect(run).toMatchObject({
    isOver: true,
    confirmed: [{ node: 'db/1' }],
    answers: [{ node: 'db/1', text: 'hi' }],
  });
  expect(run?.answers[0]?.ms).toBeGreaterThan(290);
  expect((await json('/api/state')).runs).toEqual([{ ...run, answers: [] }]);
});

test('an open query does not hide other messages with the same name from the timeline', async () => {
  const { agent, request, json } = await serve();
  const query = { name: 'backup', payload: 'a', timeoutMs: 600_000 };
  const { events } = follow(await request('/api/query', query));
  await vi.waitFor(() => expect(events).not.toEqual([]), patient);

  await agent.event('backup', Buffer.from('a'), false);
  await agent.query('backup', Buffer.from('b'), {});

  await vi.waitFor(async () => {
    const { entries } = await json('/api/history?kind=event,query');
    expect(entries).toMatchObject([
      { kind: 'query', type: 'received', output: 'b' },
      { kind: 'event', type: 'received', output: 'a' },
    ]);
  }, patient);
});

test('by default, only the node itself shows its log', async () => {
  const [web, db] = await Promise.all([serve(), serve({ node: 'db' })]);
  await web.agent.join([`127.0.0.1:${db.agent.bindAddress.port}`]);
  db.agent.log('ERR', 'agent: a secret');

  expect((await web.json('/api/nodes/db')).log).toEqual([expect.stringContaining('not share')]);
  expect((await db.json('/api/nodes/db')).log.join()).toContain('a secret');
});

test("shows another node's details and ignores malformed data", async () => {
  const { json, db } = await pair({
    ...withPlugin('flags', { view: { kind, resources: 7 } }),
    disableLogSharing: false,
  });
  db.log('WARN', 'agent: disk is slow');
  db.log('DEBUG', 'agent: a secret');

  const { log, checks } = detailSchema.parse(await json('/api/nodes/db%2F1'));

  expect(log.join()).toContain('[WARN] agent: disk is slow');
  expect(log.join()).not.toContain('secret');
  expect(checks).toEqual([]);
  expect(stateSchema.parse(await json('/api/state')).resources).toEqual([]);
});

test('an agent without the plugin shows a rollout whose coordinator is gone', async () => {
  const name = 'dark-mode';
  const by = 'ada@laptop';
  const spec = { id: 'o', version: '1', to: { name: '.*' }, by, at: 1 };
  const view = {
    kind,
    resources: [{ name, spec, here: { version: '1', state: 'current' } }],
    history: { rollouts: 'digest' },
  };
  const ended = {
    id: 'r',
    resource: name,
    action: 'update',
    version: '2',
    by,
    coordinator: 'laptop',
    beganMs: 2,
    endedMs: 3,
    result: 'failed',
    reason: 'disk is full',
    nodes: { count: 12, names: ['db/1'] },
  };
  const { json, db } = await pair(withPlugin('flags', { view, history: [ended] }));
  // A member without an agent is not a node that has failed to respond.
  const join = [`127.0.0.1:${db.bindAddress.port}`];
  await using _service = await Cluster.start({ node: 'service', bind: '127.0.0.1:0', join });
  await vi.waitFor(async () => expect((await json('/api/state')).nodes).toHaveLength(3), patient);

  const resource = {
    kind: { ...kind, plugin: 'flags' },
    nodes: [{ name: 'web-1', desired: '1', state: 'unknown' }, { state: 'current' }],
    rollout: {
      version: '2',
      counts: { failed: 12 },
      nodes: [{ name: 'db/1', reason: 'disk is full' }],
    },
  };
  await vi.waitFor(
    async () => expect((await json('/api/state')).resources).toMatchObject([resource]),
    patient,
  );

  expect((await json('/api/state')).kinds).toEqual([resource.kind]);
  expect((await json('/api/history?kind=release&without=started')).entries).toMatchObject([
    { type: 'failed', record: 'r', corrects: 'r-provisional' },
  ]);
});

test('a reader does not see the output of a failed step or reconciliation', async () => {
  const node = { name: 'web-1', state: 'failed', output: 'password=secret' };
  const rollout = {
    id: 'r',
    action: 'update',
    version: '2',
    by: 'ada',
    coordinator: 'web-1',
    at: 1,
    to: {},
    plan: { canary: 1, batch: 1, maxFailures: 0 },
    counts: { failed: 1 },
    nodes: [node],
    end: { at: 2, result: 'failed' },
  };
  const here = { desired: '1', state: 'behind', reconciliation: 'failed', output: 'key=secret' };
  const view = { kind, resources: [{ name: 'dark-mode', here, rollout }], history: {} };
  const { json, request } = await serve({ tokens, ...withPlugin('flags', { view }) });
  const { events } = follow(await request('/api/changes'));

  await vi.waitFor(() => expect(JSON.stringify(events)).toContain('output is hidden'), patient);

  expect(JSON.stringify([events, await json('/api/state')])).not.toContain('secret');
  expect((await json('/api/state', as('ci'))).resources).toMatchObject([
    { nodes: [here], rollout: { nodes: [node] } },
  ]);
});

test('a token allows what it allows over RPC, also for the history from before a restart', async () => {
  const options = { tokens, dataDir: temporaryDir() };
  const { agent, request } = await serve(options);
  const event = { name: 'deploy', payload: 'secret' };
  expect((await request('/api/event', event)).status).toBe(403);
  expect((await request('/api/event', event, as('reader'))).status).toBe(403);
  expect((await request('/api/query', event, as('ci'))).status).toBe(403);
  await (await request('/api/event', event, as('ci'))).text();
  await agent.shutdown();

  const { json } = await serve(options);

  const search = '/api/history?kind=event&text=SECRET';
  expect((await json(search, as('ci'))).entries).toMatchObject([
    { type: 'sent', by: 'ci@web-1', output: 'secret' },
  ]);
  expect((await json(search, as('reader'))).entries).toEqual([]);
  expect((await json('/api/nodes/web-1', as('reader'))).log).toEqual([]);
});

test('a stream closes when its token is revoked, and the agent then stops polling the other nodes', async () => {
  const { agent, request } = await serve();
  const asking = vi.spyOn(agent, 'query');
  const { token, revoke } = agent.access.grant('test', ['read']);
  const { ended } = follow(await request('/api/changes', undefined, as(token)));
  expect(asking).toHaveBeenCalled();

  revoke();
  await ended;
  // Speed up the clock a hundredfold, so that a view that was wrongly left open would poll on every
  // tick.
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() * 100);
  onTestFinished(() => clock.mockRestore());

  await vi.waitFor(async () => {
    asking.mockClear();
    await new Promise((resolve) => setTimeout(resolve, 1_200));
    expect(asking).not.toHaveBeenCalled();
  }, patient);
});

test('a client that does not read its stream is disconnected', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void server.close(() => client.destroy()));
  client.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
  const [, response] = await once(server, 'request');

  for (let megabytes = 0; megabytes < 50 && !response.destroyed; megabytes += 1) {
    sendEvent(response, 'change', 'x'.repeat(1e6));
    await pause(1);
  }

  expect(response.destroyed).toBe(true);
});

test('explains why a request is invalid', async () => {
  const { request } = await serve();
  const cases: [string, object | undefined, number, string][] = [
    ['/api/query', { name: 'a', too: {} }, 400, '"too"'],
    ['/api/query', { name: '_serf_list-keys' }, 400, 'reserved'],
    ['/api/query', { name: 'a', to: { role: 'x' } }, 400, 'no live member matches role=x'],
    ['/api/query', { name: 'a', to: { role: '(' } }, 400, 'invalid pattern'],
    ['/api/event', { name: 'a', payload: 'x'.repeat(19_000) }, 400, 'bytes'],
    ['/api/event', { name: 'x'.repeat(66_000) }, 413, 'bytes'],
    ['/api/event', undefined, 405, 'POST'],
    ['/api/history?limit=x', undefined, 400, 'limit'],
    ['/api/nodes/%zz', undefined, 404, 'no node'],
  ];

  for (const [path, body, status, text] of cases) {
    const response = await request(path, body);
    expect([response.status, await response.json()]).toEqual([
      status,
      { error: expect.stringContaining(text) },
    ]);
  }
});

test('the OpenAPI document contains all schemas that it refers to', async () => {
  const { text } = await (await serve()).ask('/api/openapi.json');

  const names = [...text.matchAll(/"\$ref":"(.*?)"/g)].map(([, path]) =>
    path?.replace('#/components/schemas/', ''),
  );

  expect(names).toContain('State');
  expect(Object.keys(JSON.parse(text).components.schemas)).toEqual(expect.arrayContaining(names));
});

test('history searches are bounded and run one at a time per token', async () => {
  const { ask } = await serve();
  const steps: string[] = [];
  using _ = vi.spyOn(Recorder.prototype, 'lines').mockImplementation(async () => {
    steps.push('begin');
    await new Promise((resolve) => setTimeout(resolve, 100));
    steps.push('end');
    return [];
  });

  await Promise.all([ask('/api/history?kind=node'), ask('/api/history?kind=event')]);

  expect(steps).toEqual(['begin', 'end', 'begin', 'end']);
  expect((await ask(`/api/history?text=${'e+'.repeat(1_000)}`)).status).toBe(400);
});

test('a form on another website cannot send an event', async () => {
  const { request } = await serve();
  const headers = { 'content-type': 'text/plain;application/json' };

  expect((await request('/api/event', { name: 'restart' }, headers)).status).toBe(415);
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { handlerConfig } from '@tserf/agent';
import { servicesQuery, statusProtocol, warningsQuery } from '@tserf/agent/experimental';
import { Client } from '@tserf/client';
import { handlersQuery } from '@tserf/client/protocol';
import { expect, test, vi } from 'vitest';
import { follow, serve, temporaryDir, tokens } from './served-agent.js';

/** Passes on the failure of a command in every way that a plugin can. */
const plugin = `export default {
  name: 'db',
  setup(context) {
    const error = new Error("'psql' failed (exit status 2): no route to hunter2");
    context.services.watch('db', () => Promise.reject(error));
    context.services.warn('backup', 'no backup: ' + error.message);
    context.problem(error.message);
    context.timeline({ title: 'Backup', details: { Error: error.message } });
    return {};
  },
};`;

test('read reveals no command lines and no output, but monitor does', async () => {
  const dir = temporaryDir();
  writeFileSync(join(dir, 'db.mjs'), plugin);
  const { agent, ask, request } = await serve({
    tokens,
    startupGraceMs: 1,
    eventHandlers: ['user:run=true hunter2'],
    handlers: [
      handlerConfig({ use: './db.mjs' }, dir),
      handlerConfig({ on: 'user:run', script: 'false hunter2' }),
    ],
  });
  await agent.event('run', undefined, false);

  async function viewsOf(token: string) {
    const address = `127.0.0.1:${agent.rpcAddress.port}`;
    await using client = await Client.connect({ address, authKey: token });
    const headers = { authorization: `Bearer ${token}` };
    const views: Record<string, unknown> = {
      handlers: await client.handlers(),
      info: await client.stats(),
      status: await client.call(statusProtocol.requests.status, {}),
    };
    const nodes = ['web-1'];
    for await (const reply of client.ask(servicesQuery, {}, { nodes })) views['services'] = reply;
    for await (const reply of client.ask(warningsQuery, {}, { nodes })) views['warnings'] = reply;
    for await (const update of await client.query(handlersQuery, undefined, { early: true }))
      if (update.type === 'response') views['all'] = new TextDecoder().decode(update.payload);
    for (const path of ['status', 'state', 'history', 'services/db', 'nodes/web-1'])
      views[`/api/${path}`] = (await ask(`/api/${path}`, headers)).text;
    views['metrics'] = (await ask('/metrics', headers)).text;
    const { events } = follow(await request('/api/changes', undefined, headers));
    await vi.waitFor(() => expect(events).not.toEqual([]), 10_000);
    views['changes'] = events;
    return Object.entries(views).map(([name, view]) => [name, JSON.stringify(view)] as const);
  }

  await vi.waitFor(async () => {
    const views = await viewsOf('ci');
    expect(views).toHaveLength(13);
    expect(views.filter(([, text]) => !text.includes('hunter2'))).toEqual([]);
  }, 30_000);
  const views = await viewsOf('reader');

  expect(views).toHaveLength(13);
  expect(views.filter(([, text]) => text.includes('hunter2'))).toEqual([]);
  expect(new Map(views).get('services')).toContain("'psql' failed (exit status 2) (output hidden");
  const search = await ask('/api/history?text=hunter2', { authorization: 'Bearer reader' });
  expect(JSON.parse(search.text).entries).toEqual([]);
}, 60_000);

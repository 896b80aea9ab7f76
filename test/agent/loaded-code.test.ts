// @module-tag ci
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { root } from '../../tools/build/setup.mjs';
import { Agent, tserf } from '../harness/agents.ts';
import { countCopies, listingModules, loadedModules } from '../harness/loaded-modules.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';

afterEach(killAll);

test('an agent with plugins and HTTP loads one copy of zod and of each part of tserf', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const http = `127.0.0.1:${await freePort()}`;
  const config = {
    data_dir: join(dir, 'data'),
    http_addr: http,
    handlers: [
      { use: '@tserf/handlers/uptime' },
      {
        use: '@tserf/handlers/deploy',
        with: { unsigned: true, apps: { shop: { dir: join(dir, 'shop') } } },
      },
    ],
  };
  const file = join(dir, 'agent.json');
  writeFileSync(file, JSON.stringify(config));
  const flags = [`-config-file=${file}`];
  const agent = await Agent.start(listingModules(tserf), { node: 'a', flags });
  // The dashboard's server is loaded for the first request.
  await fetch(`http://${http}/api/state`);

  const copies = countCopies(await loadedModules(agent.process));

  expect(copies).toEqual({ zod: 1, engine: 1, core: 1, agent: 1, signing: 1 });
});

test('an agent loads the dashboard only with http_addr, and only its entry point until the first request', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'agent.json');
  const config = { data_dir: join(dir, 'data'), http_addr: `127.0.0.1:${await freePort()}` };
  writeFileSync(file, JSON.stringify(config));
  const dashboardModules = async (node: string, flags: string[]) => {
    const agent = await Agent.start(listingModules(tserf), { node, flags });
    const files = await loadedModules(agent.process);
    return files.flatMap((path) => path.split('/packages/dashboard/dist/server/')[1] ?? []).sort();
  };

  expect(await dashboardModules('a', [])).toEqual([]);
  expect(await dashboardModules('b', [`-config-file=${file}`])).toEqual(['dashboard.js']);
});

test("an agent without a configuration file doesn't load zod", async () => {
  const agent = await Agent.start(listingModules(tserf), { node: 'a' });

  const copies = countCopies(await loadedModules(agent.process));

  expect(copies).toMatchObject({ zod: 0, engine: 1 });
});

// Without a compile cache, each megabyte of code delays opening the RPC port by 100ms, and scripts
// connect to an agent right after starting it.
test.each([
  ['the agent opens its RPC port before Node.js has read the rest of its code', 'run.js'],
  ['a job thread reads little of the agent', 'job-thread.js'],
  ['the helpers for jobs load little of the agent', 'job.js'],
])('%s', (_, entry) => {
  const files = new Set([entry]);
  let code = '';
  for (const file of files) {
    const text = readFileSync(join(root, 'packages/agent/dist/bundle', file), 'utf8');
    code += text;
    for (const [, chunk = ''] of text.matchAll(/(?:from|import)\s*"\.\/([^"]+)"/g))
      files.add(chunk);
  }

  expect(code.length).toBeLessThan(50_000);
  expect(code).not.toMatch(/(from|import)\s*"@tserf\/core"/);
});

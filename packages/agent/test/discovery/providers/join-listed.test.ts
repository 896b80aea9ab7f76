import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SerfMember } from '@tserf/core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type JoiningAgent, joinListed } from '../../../src/discovery/providers/join-listed.js';

const options = { replay: false, signal: new AbortController().signal };

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-join-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

/** Returns a join address whose provider resolves to the value of this expression. */
function found(name: string, expression: string): string {
  const file = join(dir, `${name}.mjs`);
  writeFileSync(file, `export default { resolve: async () => ${expression} };`);
  return `provider=${file} api_key=hunter2`;
}

/** Creates a fake agent at 10.0.0.1:7000 that records its joins and log lines. */
function agentAt(advertised: string) {
  const joined: string[] = [];
  const logged: string[] = [];
  const agent: JoiningAgent = {
    bindAddress: { host: '10.0.0.1', port: 7_000 },
    local: { address: advertised, port: 7_000 } as SerfMember,
    join: async (addresses) => joined.push(...addresses),
    log: (level, text) => logged.push(`${level} ${text}`),
  };
  return { agent, joined, logged };
}

test("discovered members are joined on this agent's port, excluding the agent itself", async () => {
  const { agent, joined } = agentAt('203.0.113.1');
  const members = found(
    'members',
    '["10.0.0.1", "10.0.0.2", "203.0.113.1", "10.0.0.1:7001", "::3"]',
  );

  const count = await joinListed(agent, ['web-1/seed.example.com', members], options);

  expect(joined.sort()).toEqual([
    '10.0.0.1:7001',
    '10.0.0.2:7000',
    '[::3]:7000',
    'web-1/seed.example.com',
  ]);
  expect(count).toBe(4);
});

test('a provider that fails does not keep the agent from joining the others', async () => {
  const { agent, joined, logged } = agentAt('10.0.0.1');
  const broken = found('broken', 'Promise.reject(new Error("throttled"))');

  await joinListed(agent, [broken, '10.0.0.5'], options);

  expect(joined).toEqual(['10.0.0.5']);
  expect(logged).toEqual([`WARN agent: provider=${join(dir, 'broken.mjs')}: throttled`]);
});

test('without any address, nothing is joined, and the error has the reasons without secrets', async () => {
  const { agent, joined } = agentAt('10.0.0.1');
  const alone = found('alone', '["10.0.0.1", undefined]');

  await expect(joinListed(agent, [alone], options)).rejects.toMatchObject({
    name: 'JoinError',
    errors: [`${alone.replace('hunter2', '***')}: no other member found`],
  });
  expect(joined).toEqual([]);
});

test('only a few of hundreds of members are contacted', async () => {
  const { agent, joined } = agentAt('10.0.0.1');

  await joinListed(
    agent,
    [found('many', 'Array.from({ length: 500 }, (_, index) => "10.0.0.2:" + (8000 + index))')],
    options,
  );

  expect(new Set(joined).size).toBe(16);
});

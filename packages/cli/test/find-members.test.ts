import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fakeAgent, fakeMember } from '@tserf/command/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from './support/terminal.js';

let dir: string;
let file: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-find-'));
  file = join(dir, 'provider.mjs');
  const resolve = '({ found }) => found.split(",")';
  writeFileSync(file, `export default { resolve: async ${resolve} };`);
});
afterAll(() => rmSync(dir, { recursive: true }));

/** Runs `tserf join` for the agent at 10.0.0.1:7000. */
async function joining(...addresses: readonly string[]) {
  const agent = fakeAgent({
    stats: { agent: { name: 'web-1' } },
    members: [fakeMember({ name: 'web-1', address: '10.0.0.1', port: 7_000 })],
  });
  const result = await run(['join', ...addresses], { connect: agent.connect });
  return { ...result, joined: agent.calls.find(([request]) => request === 'join')?.[1] };
}

test('join finds members through a provider, and excludes the agent itself', async () => {
  const { joined } = await joining(`provider=${file} found=10.0.0.1,10.0.0.2`, '10.0.0.3:1');

  expect(joined).toEqual(['10.0.0.2', '10.0.0.3:1']);
});

test.each([
  [['provider=aws', 'tag_key=a'], "put the whole address in quotes: 'provider=… KEY=VALUE'"],
  [['provider=awz'], "unknown provider 'awz' (did you mean aws?)"],
])('join %j explains the error, and does not join', async (addresses, message) => {
  expect(await joining(...addresses)).toMatchObject({
    code: 1,
    stdout: `Error joining the cluster: ${message}\n`,
    joined: undefined,
  });
});

test('join says that the agent is alone', async () => {
  const { stdout } = await joining(`provider=${file} found=10.0.0.1:7000`);

  expect(stdout).toBe('Error joining the cluster: no other member found\n');
});

test('aws peers prints one address per line', async () => {
  const address = `provider=${file} found=10.0.0.2,10.0.0.1:7000`;

  expect(await run(['aws', 'peers', address])).toEqual({
    code: 0,
    stdout: '10.0.0.1:7000\n10.0.0.2\n',
    stderr: '',
  });
  expect(JSON.parse((await run(['aws', 'peers', '-format=json', address])).stdout)).toEqual([
    '10.0.0.1:7000',
    '10.0.0.2',
  ]);
});

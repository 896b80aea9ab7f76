import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RpcError } from '@tserf/client';
import { type Connect, namedTrustDomain } from '@tserf/command/experimental';
import { fakeAgent } from '@tserf/command/testing';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { run } from '../support/terminal.js';

const home = mkdtempSync(join(tmpdir(), 'tserf-home-'));
const file = join(home, '.config/tserf/cluster');

beforeEach(() => {
  mkdirSync(join(file, '..'), { recursive: true });
  writeFileSync(file, '{"name": "production", "address": "ssh://web-1"}');
});
afterAll(() => rmSync(home, { recursive: true }));

async function tserf(line: string, variables = {}, hasLocalAgent = false) {
  const env = { HOME: home, ...variables };
  let reached = 'nothing';
  const connect: Connect = async (target) => {
    if (target.address === undefined && !hasLocalAgent)
      throw new RpcError('CONNECT_FAILED', 'refused');
    reached = target.address ?? 'the local agent';
    return fakeAgent().connect(target);
  };
  const output = await run(line.split(' '), { env, connect });
  return { ...output, reached, signsFor: namedTrustDomain(undefined, env) };
}

test('a command falls back to the remembered cluster, and says so', async () => {
  expect(await tserf('members')).toMatchObject({
    reached: 'ssh://web-1',
    signsFor: 'production',
    stderr: "Using the cluster 'production' at ssh://web-1\n",
  });
});

test.each([
  ['members -rpc-addr=a:1', {}, 'a:1', false],
  ['members', { SERF_RPC_ADDR: 'b:2' }, 'b:2', false],
  ['members', {}, 'the local agent', true],
  ['members', { TSERF_CLUSTER_FILE: 'none' }, 'nothing', false],
  ['leave', {}, 'nothing', false],
])('%s with %j reaches %s', async (line, env, reached, hasLocalAgent) => {
  expect(await tserf(line, env, hasLocalAgent)).toMatchObject({
    reached,
    signsFor: undefined,
    stderr: '',
  });
});

test('a damaged file is reported', async () => {
  writeFileSync(file, '{}');

  expect((await tserf('members')).stdout).toContain(`cannot read ${file}`);
});

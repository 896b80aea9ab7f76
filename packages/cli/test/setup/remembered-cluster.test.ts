import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RpcError } from '@tserf/client';
import { CommandError } from '@tserf/command';
import { type Connect, namedTrustDomain, rpcTarget } from '@tserf/command/experimental';
import { fakeAgent } from '@tserf/command/testing';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { UnreachableError } from '../../../command/src/ssh/unreachable-error.js';
import { run } from '../support/terminal.js';

const home = mkdtempSync(join(tmpdir(), 'tserf-home-'));
const file = join(home, '.config/tserf/cluster');

beforeEach(() => {
  mkdirSync(join(file, '..'), { recursive: true });
  writeFileSync(file, '{"name": "production", "address": "ssh://web-1"}');
  rmSync(`${file}-servers`, { force: true });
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

describe('with several remembered servers', () => {
  const down = new UnreachableError('the server is unreachable');

  /** `servers` has the error of each server, or else its cluster. */
  async function through(line: string, servers: Record<string, Error | string>, variables = {}) {
    const lines = ['web-1', 'web-2', 'web-3', 'test-1'].map((node) => {
      const cluster = node === 'test-1' ? 'test' : 'production';
      return JSON.stringify({ cluster, node, address: `ssh://root@${node}` });
    });
    writeFileSync(`${file}-servers`, lines.join('\n'));
    const env = { HOME: home, ...variables };
    const tried: string[] = [];
    const connect: Connect = async (target) => {
      if (target.address === undefined) throw new RpcError('CONNECT_FAILED', 'refused');
      const node = target.address.replace(/.*[/@]/, '');
      tried.push(node);
      const server = servers[node] ?? down;
      if (server instanceof Error) throw server;
      return fakeAgent({ stats: { signing: { trust_domain: server } } }).connect(target);
    };
    const output = await run(line.split(' '), { env, connect });
    const noFlags = { 'rpc-addr': undefined, 'rpc-auth': undefined, 'rpc-timeout': undefined };
    return { ...output, tried, reconnectsTo: rpcTarget(noFlags, env).address };
  }

  test('a command for the cluster uses the next server that is up, and says so', async () => {
    const result = await through('members -format=json', { 'web-3': 'production' });

    expect(result).toMatchObject({
      code: 0,
      tried: ['web-1', 'web-2', 'web-3'],
      reconnectsTo: 'ssh://root@web-3',
    });
    expect(result.stderr).toMatch(
      /unreachable. Trying web-3 instead.\nUsing .* at ssh:\/\/root@web-3\n$/,
    );
    expect(JSON.parse(result.stdout)).toHaveProperty('members');
  });

  test('a server that has moved to another cluster is skipped', async () => {
    const result = await through('members', { 'web-2': 'test', 'web-3': 'production' });

    expect(result).toMatchObject({ code: 0, reconnectsTo: 'ssh://root@web-3' });
  });

  test('the command fails once it has tried all servers of its own cluster', async () => {
    expect(await through('members', { 'test-1': 'test' })).toMatchObject({
      code: 1,
      tried: ['web-1', 'web-2', 'web-3'],
    });
  });

  test.each([
    ['a failed login', 'members', { 'web-1': new CommandError('ssh could not log in') }, {}],
    ['-rpc-addr', 'members -rpc-addr=ssh://web-1', {}, {}],
    ['$TSERF_RPC_ADDR', 'members', {}, { TSERF_RPC_ADDR: 'ssh://web-1' }],
  ])('no other server is tried with %s', async (_, line, servers, env) => {
    const result = await through(line, { ...servers, 'web-2': 'production' }, env);

    expect(result).toMatchObject({ code: 1, tried: ['web-1'] });
  });

  test.each([
    'tags -set=a=b',
    'reload',
    'monitor',
    'info',
    'handlers',
    'join 10.0.0.5',
    'rtt web-2',
    'reachability',
    'token temporary',
  ])('"%s" only names the other servers', async (line) => {
    const result = await through(line, { 'web-2': 'production' });

    expect(result).toMatchObject({ code: 1, tried: ['web-1'] });
    expect(result.stdout).toContain(
      'pass:\n  -rpc-addr=ssh://root@web-2 (web-2)\n  -rpc-addr=ssh://root@web-3 (web-3)\n',
    );
  });

  test('a damaged list does not keep a command from the remembered server', async () => {
    writeFileSync(`${file}-servers`, '{}');

    expect(await tserf('members')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('Warning: cannot read'),
    });
  });
});

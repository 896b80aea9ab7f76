import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readRememberedServers, type SshAddress } from '@tserf/command/ssh';
import { recordIo } from '@tserf/command/testing';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { rememberNewServer } from '../../src/setup/connection.js';
import { factsOf } from '../../src/setup/facts.js';
import type { SetupContext } from '../../src/setup/flags.js';
import type { Server } from '../../src/setup/plan.js';

const dir = mkdtempSync(join(tmpdir(), 'tserf-servers-'));
const file = join(dir, 'cluster-servers');
const env: NodeJS.ProcessEnv = { TSERF_CLUSTER_FILE: join(dir, 'cluster') };
const context = { io: { ...recordIo().io, env } } as SetupContext;

function server(
  address: SshAddress,
  hostname: string,
  said: Record<string, string[]> = {},
): Server {
  return {
    address,
    facts: factsOf(new Map(Object.entries({ hostname: [hostname], ...said })), []),
  };
}

const remember = (each: Server, cluster = 'prod') =>
  rememberNewServer(context, cluster, each).join();
const remembered = (cluster = 'prod') =>
  readRememberedServers(env, cluster).map(({ node, address }) => `${node} ${address}`);
const first = 'a ssh://root@10.0.0.1';

beforeEach(() => {
  rmSync(file, { force: true });
  remember(server('ssh://root@10.0.0.1', 'a'));
});

afterAll(() => rmSync(dir, { recursive: true }));

test('a new server is remembered once, for its cluster', () => {
  expect(remember(server('ssh://ada@10.0.0.1', 'a'))).toBe('');
  expect(remember(server('ssh://10.0.0.2', 'a'), 'test')).toBe('');

  expect(remembered()).toEqual([first]);
  expect(remembered('test')).toEqual(['a ssh://10.0.0.2']);
});

test('a configured name wins over the hostname', () => {
  remember({
    ...server('ssh://10.0.0.2', 'a'),
    configuration: {
      files: [],
      nodeName: 'b',
      notes: [],
      addresses: {},
      caddyEntries: [],
      hasContainers: false,
    },
  });

  expect(remembered()).toEqual([first, 'b ssh://10.0.0.2']);
});

test('a member cannot claim a name', () => {
  remember(server('ssh://10.0.0.2', 'b', { cluster: ['prod'], key: ['one'] }));

  expect(remembered()).toEqual([first]);
});

test('a server can neither take over a name nor get a second one', () => {
  for (const each of [server('ssh://10.0.0.2', 'a'), server('ssh://ada@10.0.0.1', 'b')])
    expect(remember(each)).toContain(`correct its line in ${file}`);

  expect(remembered()).toEqual([first]);
});

test('a damaged file is reported, and left as it is', () => {
  writeFileSync(file, '{}');

  expect(remember(server('ssh://10.0.0.2', 'b'))).toContain(`cannot read ${file}`);
  expect(readFileSync(file, 'utf8')).toBe('{}');
});

// @module-tag ci
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../../../../test/harness/ports.js';
import { defaultConfig } from '../../../src/main/config/agent-config.js';
import type { AgentFlags } from '../../../src/main/config/flags.js';
import { type Machine, nameOn, saveNodeName } from '../../../src/main/config/saved-name.js';
import { RunningAgent, streaming } from '../../running.js';

const original: Machine = { hostname: 'debian', id: 'a1', macAddresses: ['02:01', '02:02'] };
const saved = nameOn(original, undefined);

test.each([
  ['was renamed', { hostname: 'web-1' }, 'debian'],
  ['was renamed, and has lost a card', { hostname: 'web-1', macAddresses: ['02:02'] }, 'debian'],
  ['is a clone with its own ID', { hostname: 'web-2', id: 'b2' }, 'web-2'],
  ['is a clone with the same ID', { hostname: 'web-2', macAddresses: ['02:03'] }, 'web-2'],
])('the node name of a machine that %s', (_, change, node) => {
  expect(nameOn({ ...original, ...change }, saved).node).toBe(node);
});

test('a renamed machine keeps the name on new hardware', () => {
  const renamed = { ...original, hostname: 'web-1' };

  expect(nameOn({ ...renamed, macAddresses: ['02:03'] }, nameOn(renamed, saved)).node).toBe(
    'debian',
  );
});

test('a clone that is renamed after its first boot gets its own name', () => {
  const clone = { ...original, macAddresses: ['02:03'] };

  expect(nameOn({ ...clone, hostname: 'web-2' }, nameOn(clone, saved)).node).toBe('web-2');
});

function stateDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-name-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

function hasMachineId(): boolean {
  return readdirSync('/etc').includes('machine-id') && readFileSync('/etc/machine-id').length > 0;
}
const onServer = test.runIf(process.platform === 'linux' && hasMachineId());

onServer.each([
  ['a service', 'STATE_DIRECTORY', {}, ['.node-name']],
  ['a service on loopback', 'STATE_DIRECTORY', { bind: { host: '127.0.0.1', port: 0 } }, []],
  ['an ephemeral node', 'STATE_DIRECTORY', { isEphemeral: true }, []],
  ["an agent with only Serf's features", 'XDG_STATE_HOME', {}, []],
])('whether %s saves its name', async (_, variable, settings, files) => {
  const dir = stateDir();
  vi.stubEnv('STATE_DIRECTORY', '').stubEnv(variable, dir);
  onTestFinished(() => void vi.unstubAllEnvs());

  await saveNodeName({ ...defaultConfig, node: hostname(), ...settings });

  expect(readdirSync(dir)).toEqual(files);
});

onServer(
  'an agent keeps the name from its former host name, unless it is given one',
  { timeout: 120_000 },
  async () => {
    const dir = stateDir();
    const file = join(dir, '.node-name');
    async function nameWith(flags: AgentFlags = {}) {
      const address = `127.0.0.1:${await freePort()}`;
      const agent = new RunningAgent({
        bind: '127.0.0.1:0',
        'rpc-addr': address,
        'data-dir': dir,
        ...flags,
      });
      try {
        await agent.until(streaming);
        await using client = await Client.connect({ address });
        expect((await client.reload()).needRestart).toEqual([]);
        return (await client.members())[0]?.name;
      } finally {
        agent.signal('SIGTERM');
        await agent.exitCode;
      }
    }
    writeFileSync(file, 'damaged');
    expect(await nameWith()).toBe(hostname());

    const { machine } = JSON.parse(readFileSync(file, 'utf8'));
    writeFileSync(
      file,
      JSON.stringify({ node: 'former', machine: { ...machine, hostname: 'former' } }),
    );

    expect(await nameWith({ node: 'given' })).toBe('given');
    expect(await nameWith()).toBe('former');
  },
);

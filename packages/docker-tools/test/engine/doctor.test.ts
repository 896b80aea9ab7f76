import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkEngine, checkMachine } from '../../src/engine/doctor.js';
import type { Engine } from '../../src/engine/engine.js';

test('reports what is missing and which command needs it', async () => {
  const path = mkdtempSync(join(tmpdir(), 'tserf-path-'));
  writeFileSync(join(path, 'tcpdump'), '');
  const info = {
    Driver: 'vfs',
    IPv4Forwarding: true,
    Warnings: ['WARNING: No swap limit support'],
  };
  const docker = {
    name: 'ssh://far',
    endpoint: { route: { kind: 'cli' } },
    version: async () => ({ Version: '28.0.1', ApiVersion: '1.48' }),
    info: async () => info,
  } as unknown as Engine;

  const machine = { path, processStatus: '' };
  const checks = [...(await checkEngine(docker)), ...(await checkMachine(machine))];
  rmSync(path, { recursive: true });

  expect(checks.map(({ isOk, text }) => `${isOk} ${text}`)).toEqual([
    'true Docker 28.0.1, API 1.48, vfs, at ssh://far',
    'false the storage driver is vfs: every container copies its whole image',
    'false WARNING: No swap limit support',
    'false listen, firewall and the interfaces in map need a local engine, but this one is reached over the network',
    'false no permission: map needs CAP_SYS_PTRACE, listen needs CAP_NET_RAW, firewall needs CAP_NET_ADMIN (root usually has all of them)',
    'false docker is missing; "tserf docker run" needs it',
    'true tcpdump is installed',
    'false iptables-save is missing; "tserf docker firewall" needs it',
    'false nsenter is missing; "tserf docker cluster chaos" needs it',
  ]);
});

test.each([
  ['27.5.1', true],
  ['28.1.1', false],
])('whether Docker %s is believed that bridges are unfiltered: %s', async (Version, isBelieved) => {
  const docker = {
    endpoint: { route: { kind: 'cli' } },
    version: async () => ({ Version }),
    info: async () => ({ BridgeNfIptables: false }),
  } as unknown as Engine;

  const checks = await checkEngine(docker);

  expect(checks.some(({ text }) => text.includes('bridge-nf-call-iptables'))).toBe(isBelieved);
});

const allowed = 'map, listen and firewall have the required capabilities';

test.each([
  ['root', 0, '000001ffffffffff', '0000000000000000', allowed],
  ['root in a container', 0, '00000000a80425fb', '0000000000000000', /: map needs \S+, firewall /],
  ['a user with all that is needed', 1000, '0000000000083000', '0000000000083000', allowed],
  [
    'a user with one capability',
    1000,
    '0000000000001000',
    '0000000000001000',
    /map .*, listen \S+ \S+ \(/,
  ],
  [
    'a user whose programs inherit nothing',
    1000,
    '0000000000083000',
    '0000000000000000',
    /map .*firewall/,
  ],
])('reports the capabilities that %s lacks', async (_, user, effective, ambient, text) => {
  const ids = [user, user, user, user].join('\t');
  const processStatus = `Name:\tnode\nUid:\t${ids}\nCapEff:\t${effective}\nCapAmb:\t${ambient}\n`;

  const [permissions] = await checkMachine({ processStatus, path: '' });

  expect(permissions).toEqual({ isOk: text === allowed, text: expect.stringMatching(text) });
});

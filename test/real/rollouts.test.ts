import { readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { HistoryEntry } from '@tserf/handlers/deploy';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { closeNats, Nat } from '../harness/nat.ts';
import { generous, Site } from './site.ts';

let site: Site;
beforeEach(() => {
  site = new Site();
});
afterEach(() => site.end());
afterAll(closeNats);

test('when agents are killed during a rollout, all nodes run the same release in the end', async () => {
  const names = ['web-1', 'web-2', 'web-3'];
  await site.start(names, { shop: { drain: '1s' } });
  await site.deploy('web-3', 'first', '-batch=3');
  let current = 'first';
  const inFirstNode = (path: string) => join(site.folder, 'web-1/shop', path);
  const hasTag = async () =>
    (await site.agent('web-2').members()).some(({ tags }) => tags['drain'] === 'true');
  const moments: [version: string, killed: string[], isNow: () => boolean | Promise<boolean>][] = [
    ['drain', ['web-1'], hasTag],
    ['change', names, () => readlinkSync(inFirstNode('current')).endsWith('change')],
    ['check', ['web-3'], async () => (await site.answers('web-1'))[0] === 'check hello'],
  ];

  for (const [version, killed, isNow] of moments) {
    const archive = site.pack(version);
    const running = site.run('web-3', 'deploy', 'shop', version, '-batch=3', '-artifact', archive);
    await eventually(async () => expect(await isNow()).toBe(true), { ...generous, everyMs: 5 });
    await Promise.all(killed.map((name) => site.agent(name).kill()));
    await site.start(killed);
    await running;

    const entry = await eventually(async () => {
      const { result } = await site.run('web-2', 'history');
      const found = result.find((each: HistoryEntry) => each.version === version);
      expect(found, site.report(result)).toBeDefined();
      return found;
    }, generous);
    if (entry.result === 'succeeded') current = version;
    await site.serves(`${current} hello`, ...names);
  }
});

test('a command that restarts the agent runs once', async () => {
  const path = '/agent.yaml';
  const reload = 'echo reload >> {}.log; kill -INT $PPID; sleep 60';
  await site.start(['web-1', 'web-2'], { files: [{ path, reload }] });
  const restarted = site.agent('web-2').process.exited.then(() => site.start(['web-2']));

  await site.push('web-1', path, 'new', '-to=name=web-2');
  await restarted;

  const status = await site.run('web-1', 'push', 'status', path);
  expect(status.result[0].nodes).toMatchObject([{ name: 'web-2', isCurrent: true }]);
  expect(readFileSync(join(site.folder, 'web-2', 'agent.yaml.log'), 'utf8')).toBe('reload\n');
});

test('an agent that has missed a deploy shows the right status as soon as it has started', async () => {
  await site.start(['web-1', 'web-2']);
  await site.deploy('web-1', '1.0', '-canary=0', '-batch=2');
  await site.agent('web-2').kill();
  await site.deploy('web-1', '1.1');

  await site.start(['web-2']);
  const { result } = await site.run('web-2', 'deploy', 'status', 'shop');

  expect(result[0].nodes).toMatchObject([
    { name: 'web-1', version: '1.1', wanted: '1.1', isCurrent: true },
    { name: 'web-2', wanted: '1.1' },
  ]);
});

test('after a partition with a deploy on each side, all nodes run the newer release', async () => {
  const relays: Nat[] = [];
  for (const name of ['web-1', 'web-2']) {
    const outside = await site.ports(`${name} outside`);
    relays.push(await Nat.start(outside.gossip, (await site.ports(name)).gossip));
    await site.start([name], { advertise: `127.0.0.1:${outside.gossip}` });
  }
  const seen = async (name: string, status: string) =>
    eventually(
      async () =>
        expect(Object.values(await site.agent(name).statuses()).sort()).toEqual(['alive', status]),
      generous,
    );
  await Promise.all(['web-1', 'web-2'].map((name) => seen(name, 'alive')));
  await site.deploy('web-1', '1.0', '-to=role=web', '-batch=2');

  for (const relay of relays) relay.isCut = true;
  await Promise.all(['web-1', 'web-2'].map((name) => seen(name, 'failed')));
  await site.deploy('web-2', '1.1', '-to=role=web');
  await site.deploy('web-1', '1.2', '-to=role=web');
  expect(await site.answers('web-1', 'web-2')).toEqual(['1.2 hello', '1.1 hello']);
  for (const relay of relays) relay.isCut = false;

  await site.serves('1.2 hello', 'web-1', 'web-2');
});

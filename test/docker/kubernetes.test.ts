// @module-tag weekly
// @module-tag serial
// @module-tag needs/docker
// @module-tag needs/kubernetes
// @module-tag needs/machines
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Machine } from '../harness/machine.ts';
import { killAll } from '../harness/processes.ts';
import { Guide } from './guide.ts';

// The tests share one cluster and build on each other.
let dir: string;
let machine: Machine;
let guide: Guide;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-kubernetes-'));
  machine = await Machine.start('node', dir);
  // Docker is only used to build images here. Disable its firewall rules, which would drop the
  // traffic between pods.
  await machine.startDocker('--iptables=false');
  await machine.run(join(import.meta.dirname, 'start-kubernetes.sh'));
  guide = new Guide('examples/kubernetes/README.md', machine);
});

afterAll(async () => {
  await machine?.stop();
  await killAll();
  rmSync(dir, { recursive: true });
});

test('the guide works as printed', async () => {
  await guide.follow('Build the images');
  await guide.replace(
    'Load the images',
    'docker save tserf:local tserf-api:local | ctr --namespace=k8s.io images import -',
  );
  for (const section of guide.remaining.slice(0, -1)) await guide.follow(section);

  await expectOneCluster();
});

test('an agent that hangs is reported as failed, and its liveness probe restarts it', async () => {
  const [hanging, observer] = await pods('agent');

  await kubectl(`exec ${hanging} -- killall -STOP tserf`);

  await until(`exec ${observer} -- tserf members -status=failed`, new RegExp(`^${hanging} `));
  await expectOneCluster();
});

test('a wrong key stalls the update of the agents and of the service', async () => {
  const before = [...(await pods('agent')), ...(await pods('api'))];
  const keys = readKeys();

  await applyKeys([newKey()]);

  for (const app of ['agent', 'api']) {
    const added = await eventually(async () => {
      const names = (await pods(app)).filter((pod) => !before.includes(pod));
      expect(names).toHaveLength(1);
      return names[0];
    }, patiently);
    await until(`logs ${added}`, /has another gossip key|Join failed/);
    // Give the pod enough time to become ready if it were going to.
    await sleep(15_000);
    const status = '{.status.updatedReplicas} new, {.status.unavailableReplicas} unavailable';
    expect(await kubectl(`get deployment/${app} -o 'jsonpath=${status}'`)).toBe(
      '1 new, 1 unavailable',
    );
  }
  await applyKeys(keys);
  await expectOneCluster();
  expect([...(await pods('agent')), ...(await pods('api'))]).toEqual(before);
});

test('three updates of the Secret rotate the key without a failure', async () => {
  const [old = ''] = readKeys();
  const next = newKey();

  for (const keys of [[old, next], [next, old], [next]]) {
    await applyKeys(keys);
    await expectOneCluster();
  }

  const listed = await kubectl('exec deployment/agent -- tserf keys -list -format=json');
  expect(JSON.parse(listed).keys).toEqual({ [next]: 5 });
});

test('the guide removes everything', async () => {
  await guide.follow('Clean up');

  expect(guide.remaining).toEqual([]);
  expect(await machine.run('kubectl get pods --all-namespaces -o name')).toBe('');
});

const kubectl = (args: string) => machine.run(`kubectl -n tserf ${args}`);

const newKey = () => randomBytes(32).toString('base64');

const keyringFile = () => join(machine.dir, 'examples/kubernetes/keyring.json');

const readKeys = (): string[] => JSON.parse(readFileSync(keyringFile(), 'utf8'));

async function applyKeys(keys: readonly string[]): Promise<void> {
  writeFileSync(keyringFile(), `${JSON.stringify(keys)}\n`);
  await guide.type('kubectl apply -k .');
}

async function pods(app: string): Promise<string[]> {
  const names = await kubectl(`get pods -l app=${app} -o 'jsonpath={.items[*].metadata.name}'`);
  return names.split(' ').sort();
}

const patiently = { withinMs: 180_000, everyMs: 1_000 };

function until(args: string, pattern: RegExp): Promise<void> {
  return eventually(async () => expect(await kubectl(args)).toMatch(pattern), patiently);
}

/**
 * Waits until the rollouts are complete, every pod sees all five alive, and no member has failed.
 */
async function expectOneCluster(): Promise<void> {
  for (const app of ['agent', 'api']) await kubectl(`rollout status deployment/${app}`);
  await eventually(async () => {
    const agents = await pods('agent');
    const services = await pods('api');
    const all = [...agents, ...services];
    expect(all).toHaveLength(5);
    for (const pod of agents) {
      const listed = await kubectl(`exec ${pod} -- tserf members '-status=alive|failed'`);
      expect(listed.match(/^\S+/gm)?.sort()).toEqual(all);
      expect(listed).not.toContain('failed');
    }
    for (const pod of services) {
      const listed = await kubectl(`get --raw /api/v1/namespaces/tserf/pods/${pod}:8080/proxy/`);
      expect(listed.match(/^\S+/gm)?.sort()).toEqual(all);
    }
  }, patiently);
}

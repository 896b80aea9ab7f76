// @module-tag weekly
// @module-tag serial
// @module-tag needs/docker
// @module-tag needs/machines
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Machine } from '../harness/machine.ts';
import { killAll } from '../harness/processes.ts';
import { Guide } from './guide.ts';

const managerAddress = '10.99.0.1';
const workerAddress = '10.99.0.2';

let dir: string;
let manager: Machine;
let worker: Machine;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-swarm-'));
  manager = await Machine.start('manager', dir);
  worker = await Machine.start('worker', dir);
  await manager.connect(managerAddress, worker, workerAddress);
  await Promise.all([manager.startDocker(), worker.startDocker()]);
  await manager.run(`docker swarm init --advertise-addr=${managerAddress}`);
  const token = (await manager.run('docker swarm join-token -q worker')).trim();
  await worker.run(
    `docker swarm join --advertise-addr=${workerAddress} --token=${token} ${managerAddress}`,
  );
});

afterAll(async () => {
  await Promise.all([manager?.stop(), worker?.stop()]);
  await killAll();
  rmSync(dir, { recursive: true });
});

test('the guide works as printed, on two nodes', { timeout: 900_000 }, async () => {
  const guide = new Guide('examples/swarm/README.md', manager);
  await guide.follow('Build the image');
  await manager.run(`docker save -o ${dir}/image.tar tserf:local`);
  await worker.run(`docker load -i ${dir}/image.tar`);

  await guide.follow('Deploy');
  for (const node of [manager, worker]) await expectOverlayAddresses(node);

  for (const section of guide.remaining) await guide.follow(section);

  for (const node of [manager, worker]) {
    await eventually(async () => expect(await node.run('docker ps -q')).toBe(''), {
      withinMs: 60_000,
      everyMs: 1_000,
    });
  }
});

/**
 * Expects the node to have a task, and each task to advertise its overlay address rather than the
 * one with the default route.
 */
async function expectOverlayAddresses(node: Machine): Promise<void> {
  const tasks = (await node.run('docker ps -q -f name=tserf_agent')).match(/\w+/g) ?? [];
  expect(tasks).not.toEqual([]);
  for (const task of tasks) {
    const format = '{{.NetworkSettings.Networks.tserf_gossip.IPAddress}}';
    const address = (await node.run(`docker inspect -f '${format}' ${task}`)).trim();
    expect(await node.run(`docker logs ${task}`)).toContain(`Advertising ${address}:7946 `);
  }
}

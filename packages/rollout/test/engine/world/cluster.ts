import { expect, onTestFinished } from 'vitest';
import type { Progress } from '../../../src/protocol/progress.js';
import { Client, type UpdateOptions } from './client.js';
import { second } from './clock.js';
import { type Machine, pluginNames } from './machine.js';
import { pluginOf, resourceOf } from './service.js';
import { World, type WorldOptions } from './world.js';

interface ClusterOptions extends Omit<WorldOptions, 'machines'> {
  /** Default: `shop`. */
  readonly services?: readonly string[];
}

/**
 * Creates the servers `web-1`, `web-2` … without a release, and the coordinator `ops`. The test
 * fails if an invariant is violated.
 */
export async function emptyCluster(
  size: number,
  { services = ['shop'], ...options }: ClusterOptions = {},
) {
  const servers = Array.from({ length: size }, (_, index) => ({
    name: `web-${index + 1}`,
    tags: { role: 'web', zone: index === 0 ? 'a' : 'b' },
    services,
    plugins: pluginNames,
  }));
  const machines = [
    ...servers,
    { name: 'ops', tags: { role: 'ops' }, services: [], plugins: pluginNames },
  ];
  const world = new World({ ...options, machines });
  onTestFinished(() => expect(Object.fromEntries(world.violations)).toEqual({}));
  await world.clock.run(10 * second);
  const ops = world.machine('ops');
  const client = new Client(ops);
  const web = world.machines.slice(0, size) as [Machine, Machine, Machine, ...Machine[]];

  /** Starts a rollout. The result settles as the test advances time. */
  function begin(resource: string, version: string, update?: UpdateOptions) {
    const own = new Client(ops, pluginOf(resource));
    return own.follow(own.update(resource, version, update));
  }

  return {
    world,
    clock: world.clock,
    web,
    ops,
    client,
    begin,
    /** Rolls out a version of `shop`, and resolves to the final progress. */
    deploy: (version: string, update?: UpdateOptions) =>
      world.finish(begin('shop', version, update)),
    rollback: (version?: string, to?: UpdateOptions['to']) =>
      world.finish(client.follow(client.rollback('shop', version, to))),
    restart: (update?: UpdateOptions) =>
      world.finish(client.follow(client.restart('shop', update))),
    /** The installed version of a resource on each server. */
    versions: (resource = 'shop') =>
      web.map(
        (machine) => machine.service(resource.replace('.conf', '')).installed[pluginOf(resource)],
      ),
    /** The progress of the latest rollout that `ops` coordinated. */
    latest: () => ops.agent?.engines.get('deploy')?.parts.coordinator.rollouts.at(-1),
  };
}

/** Like `emptyCluster`, with version 1 of each service running everywhere. */
export async function runningCluster(size: number, options: ClusterOptions = {}) {
  const cluster = await emptyCluster(size, options);
  const deploys = (options.services ?? ['shop']).map((service) => cluster.begin(service, '1'));
  for (const { end } of await cluster.world.finish(Promise.all(deploys)))
    expect(end).toMatchObject({ result: 'succeeded' });
  await cluster.clock.run(5 * second);
  return cluster;
}

/** Changes the waits of `shop` and its file, until the agents restart. */
export function setWaits(
  machines: readonly Machine[],
  { drainMs = second, healthyForMs = 4 * second },
): void {
  for (const machine of machines)
    for (const plugin of pluginNames) {
      const resource = machine.engine(plugin).parts.host.resource(resourceOf(plugin, 'shop'));
      Object.assign(resource ?? {}, { drainMs, health: { ...resource?.health, healthyForMs } });
    }
}

/** The state of each target, by name. */
export function statesOf({ nodes }: Progress): Record<string, string> {
  return Object.fromEntries(nodes.map(({ name, state }) => [name, state]));
}

import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';
import { Client } from './client.js';
import { minute } from './clock.js';
import { pluginOf } from './service.js';
import { ada } from './trust.js';
import type { World } from './world.js';

const bob = new TestOperator('bob');

/** The three ways to stop trusting a key. */
const trustFiles = {
  removed: { operators: ada.line },
  revoked: {
    operators: `${ada.line}\n${bob.line}`,
    revokedKeys: bob.line.split(' ').slice(2).join(' '),
  },
  expiring: { operators: `${ada.line}\n${bob.line.replace(' ', ' valid-before="20990101",')}` },
};

/** A second operator, who signs commands until all nodes stop trusting him, and a few after that. */
export class Revocation {
  readonly #world: World;
  #hasHappened = false;

  constructor(world: World) {
    this.#world = world;
    world.trust = parseTrust({ operators: `${ada.line}\n${bob.line}` });
  }

  pickSigner(): TestOperator {
    return this.#world.clock.chance(this.#hasHappened ? 0.1 : 0.7) ? bob : ada;
  }

  /** Lets it happen within seven minutes. */
  schedule(): void {
    const world = this.#world;
    const { clock } = world;
    clock.after(clock.between(1, 7) * minute, () => {
      const how = clock.pick(['removed', 'revoked', 'expiring'] as const);
      this.#hasHappened = true;
      world.trust = parseTrust(trustFiles[how]);
      world.signers.distrust(bob.name);
      world.count('revocation', how);
    });
  }
}

export type Remedy = 'roll out again' | 'stop or start';

interface Advice {
  readonly remedy: Remedy;
  readonly text: string;
}

/**
 * What the status of a resource tells the operator to do about a key that is no longer trusted. A stop
 * comes first, because the nodes that have it refuse a deploy.
 */
export async function adviceOnKeys(world: World, resource: string): Promise<Advice | undefined> {
  const { requests } = new Client(world.machine('ops'), pluginOf(resource));
  // An app's status speaks for its secrets, and for the file that its first release waits for.
  const app = resource.replace(/[./].*/, '');
  const apps = new Client(world.machine('ops')).requests.status({ resource: app });
  const own = resource.endsWith('.conf') ? requests.status({ resource }) : undefined;
  let rollOut: Advice | undefined;
  for (const status of await world.finish(Promise.all([apps, own])))
    for (const { resource: owner, nodes } of status?.resources ?? [])
      for (const { name, problem, warning, stop } of nodes)
        for (const part of `${problem}; ${warning}`.split('; ')) {
          if ((/\w+(\.conf|\/secrets)/.exec(part)?.[0] ?? owner) !== resource) continue;
          const text = `${resource} on ${name}: ${part}`;
          if (part.includes('stopped or started again')) return { remedy: 'stop or start', text };
          // A stopped app can wait until it is started.
          const canWait = stop !== undefined && resource === app;
          if (part.includes('rolled out again') && !canWait)
            rollOut ??= { remedy: 'roll out again', text };
        }
  return rollOut;
}

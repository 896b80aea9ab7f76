import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';
import type { Remedy } from '../../../src/protocol/status.js';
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

/**
 * What the status tells the operator to do about a resource, because of a key that is no longer
 * trusted. A stop comes first, because the nodes that have it refuse a deploy.
 */
export async function adviceOnKeys(
  world: World,
  app: string,
  resource: string,
): Promise<Remedy['code'] | undefined> {
  const { requests } = new Client(world.machine('ops'), pluginOf(resource));
  // An app's status speaks for its secrets.
  const shown = pluginOf(resource) === 'deploy' ? app : resource;
  const { resources } = await world.finish(requests.status({ resource: shown }));
  const codes = (resources[0]?.nodes ?? []).flatMap(({ remedies = [], stop }) => {
    const own = remedies.filter((each) => each.resource === resource).map(({ code }) => code);
    // A stopped app can wait until it is started.
    return stop && resource === app ? own.filter((code) => code !== 'sign-again') : own;
  });
  return (['stop-or-start', 'sign-again'] as const).find((code) => codes.includes(code));
}

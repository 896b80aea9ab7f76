import type { LeaseHolder } from '@tserf/agent/experimental';
import { splitSignedText } from '@tserf/signing';
import { scopeOf } from '../../../src/leases/keys.js';
import { type Envelope, specIdOf } from '../../../src/protocol/envelope.js';
import type { GrantType, MessageName, StepName } from '../../../src/protocol/messages.js';
import { RolloutKey, type Statement } from '../../../src/protocol/rollout-key.js';
import { second } from './clock.js';
import type { Machine } from './machine.js';
import { ada } from './trust.js';

/** A signed spec with its rollout key. */
export interface Sealed {
  readonly id: string;
  readonly envelope: Envelope;
  readonly key: RolloutKey;
}

/** Signs a spec for `shop` on all nodes, as an operator. By default, it is an update. */
export function seal(
  fields: { readonly atMs: number; readonly [field: string]: unknown },
  sign: (fields: { action: string; resource: string }) => string = (all) => ada.sign(all),
): Sealed {
  const key = new RolloutKey();
  const plan = { canary: 0, batch: '1', maxFailures: 0, allowDowntime: true };
  const update = { type: 'update', ...('version' in fields && { content: {}, plan }) };
  const defaults = { action: 'deploy', resource: 'shop', to: {}, by: 'ada', ...update };
  const all = { ...defaults, rolloutKey: key.publicKey, ...fields };
  const { json, signature } = splitSignedText(sign(all));
  const spec = { command: json, signature: signature.toString('base64') };
  return { id: specIdOf(spec), envelope: { spec }, key };
}

export function committed({ id, envelope, key }: Sealed): Envelope {
  return { ...envelope, commit: key.prove(id, { type: 'commit' }) };
}

/**
 * A malicious member that can send a node anything. It can only create proofs with the key in a
 * `Sealed`.
 */
export class Rogue {
  fencingToken = 'none';
  readonly #victim: Machine;

  constructor(victim: Machine) {
    this.#victim = victim;
  }

  send(name: MessageName, input: Readonly<Record<string, unknown>>): Promise<unknown> {
    return this.#ask('deploy', name, input);
  }

  /** Acquires the lease on `shop` on behalf of a rollout, which any member can do. */
  async lease({ id }: Pick<Sealed, 'id'>, claimed?: LeaseHolder): Promise<void> {
    const scope = scopeOf(this.#victim.engine().parts.host, 'shop', ['shop']);
    const holder = claimed ?? {
      id,
      coordinator: 'evil',
      description: '',
      sinceMs: 0,
      isPreemptible: false,
    };
    await this.release();
    const { offer } = (await this.#ask('agent', 'survey', { ...scope })) as { offer: string };
    await this.#ask('agent', 'acquire', { ...scope, token: offer, holder });
    this.fencingToken = offer;
  }

  async release(): Promise<void> {
    await this.#ask('agent', 'release', { token: this.fencingToken });
  }

  grant({ id, key }: Sealed, type: GrantType) {
    const { fencingToken } = this;
    const statement: Statement = { type, node: this.#victim.name, fencingToken };
    return { fencingToken, proof: key.prove(id, statement) };
  }

  admit(sealed: Sealed): Promise<unknown> {
    return this.send('admit', { envelope: sealed.envelope, ...this.grant(sealed, 'admit') });
  }

  /** Resolves to the reply, once the step has had time to finish. */
  async step(sealed: Sealed, step: StepName): Promise<unknown> {
    const { world } = this.#victim;
    const input = { resource: 'shop', rollout: sealed.id, step, sources: [] };
    const reply = await this.send('step', { ...input, ...this.grant(sealed, step) });
    while (this.#victim.engine().parts.executors.find('shop')?.isRunning) {
      await this.send('poll', { resource: 'shop', rollout: sealed.id, step });
      await world.clock.run(100);
    }
    return reply;
  }

  /** Acts as an honest coordinator. */
  async deploy(sealed: Sealed): Promise<void> {
    await this.lease(sealed);
    await this.admit(sealed);
    await this.step(sealed, 'apply');
    await this.send('commit', { envelope: committed(sealed) });
    await this.release();
  }

  async #ask(plugin: 'deploy' | 'agent', name: string, input: Readonly<Record<string, unknown>>) {
    const to = this.#victim;
    const { world } = to;
    const query = {
      from: world.machine('ops'),
      to,
      plugin,
      name,
      input,
      sentMs: world.clock.nowMs,
    };
    return (await world.finish(world.network.deliver(query), 10 * second)).reply as unknown;
  }
}

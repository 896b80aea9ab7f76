import { type Envelope, type Signed, specIdOf } from '../../../src/protocol/envelope.js';
import { readSpec } from '../../../src/protocol/read-spec.js';
import { hasVersion, type Spec, versionOf } from '../../../src/protocol/spec.js';
import type { Machine } from './machine.js';
import type { World } from './world.js';

/** What an operator has asked for. */
export interface Command {
  readonly id: string;
  readonly type: string;
  readonly resource: string;
  readonly version: string | undefined;
  /** Whether it is a start or a forget, or has `-start`. */
  readonly starts: boolean;
  /** Its signer, and those of the earlier commands that it cites for its content and its targets. */
  readonly signers: readonly string[];
  /** The real time of signing. */
  readonly issuedMs: number;
  /** The same by the signer's clock. */
  readonly atMs: number;
  readonly to: Spec['to'];
  /** The signed time up to which a version ends stops. */
  readonly startedMs: number | undefined;
  /** The postdated commands that it replaces. */
  readonly overrides: readonly string[];
  /** Identifies it in a state file. */
  readonly rolloutKey: string;
}

/** The commands that the operators have signed, whatever has become of them. */
export class Commands {
  readonly #world: World;
  readonly #byId = new Map<string, Command>();

  constructor(world: World) {
    this.#world = world;
  }

  get all(): Command[] {
    return [...this.#byId.values()];
  }

  find(id: string): Command | undefined {
    return this.#byId.get(id);
  }

  /** Called when a client hands a spec to an agent. */
  issued(via: Machine, envelope: Envelope, signer: string, hasStartFlag: boolean): void {
    const spec = readSpec(envelope);
    if (spec === undefined) return;
    const { id, type, resource, atMs, to, rolloutKey } = spec;
    const signersOf = (cited: Signed | undefined) =>
      (cited && this.find(specIdOf(cited))?.signers.slice(0, 1)) ?? [];
    const command = {
      id,
      type,
      resource,
      version: versionOf(spec),
      starts: hasStartFlag || type === 'start' || type === 'forget',
      signers: [signer, ...signersOf(envelope.original), ...signersOf(envelope.undoes)],
      issuedMs: this.#world.clock.nowMs,
      atMs,
      to,
      startedMs: hasVersion(spec) ? spec.startedMs : undefined,
      overrides: spec.overrides?.map((each) => each.id) ?? [],
      rolloutKey,
    };
    this.#byId.set(id, command);
    this.#world.stops.issued(command, via);
  }
}

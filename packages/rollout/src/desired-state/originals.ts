import { listFormat, type StateDirectory } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { readSpec, type Signed, type Spec, signedSchema } from '../protocol/spec.js';

/** Number of originals retained per resource. */
const keptLimit = 50;

/** @public Exported for the test of recorded formats. */
export const originalsFormat = listFormat({ version: 1, kind: 'cache', entry: signedSchema });

/**
 * Stores the signed specs in which operators vouched for the content of recent versions. Rolling
 * out a kept version again requires such an original.
 */
export class Originals {
  /** Keyed by resource, oldest first. */
  readonly #kept: StateDirectory<readonly Signed[]>;

  static async open(host: RolloutHost): Promise<Originals> {
    return new Originals(await host.stateDirectory('originals', originalsFormat));
  }

  private constructor(kept: StateDirectory<readonly Signed[]>) {
    this.#kept = kept;
  }

  /** The originals of a version, newest first. */
  of(resource: string, version: string): Signed[] {
    return this.#all(resource)
      .filter((spec) => readSpec({ spec })?.version === version)
      .reverse();
  }

  specs(resource: string): Spec[] {
    return this.#all(resource).flatMap((spec) => readSpec({ spec }) ?? []);
  }

  /** Stores the original from a verified spec. */
  async add({ resource, isKept, isRestart, envelope }: Spec): Promise<void> {
    const original = isKept ? envelope.original : envelope.spec;
    const known = this.#all(resource);
    if (isRestart || original?.signature === undefined) return;
    if (known.some(({ command }) => command === original.command)) return;
    await this.#kept.file(resource).save([...known, original].slice(-keptLimit));
  }

  #all(resource: string): readonly Signed[] {
    return this.#kept.find(resource)?.value ?? [];
  }
}

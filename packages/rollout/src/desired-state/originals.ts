import { listFormat, type StateDirectory } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { type Signed, signedSchema } from '../protocol/envelope.js';
import { readVersionSpec } from '../protocol/read-spec.js';
import { isKept, type VersionSpec } from '../protocol/spec.js';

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
      .filter((spec) => readVersionSpec({ spec })?.version === version)
      .reverse();
  }

  specs(resource: string): VersionSpec[] {
    return this.#all(resource).flatMap((spec) => readVersionSpec({ spec }) ?? []);
  }

  /** Stores the original from a verified spec. */
  async add(spec: VersionSpec): Promise<void> {
    const { resource, envelope } = spec;
    const original = isKept(spec) ? envelope.original : envelope.spec;
    const known = this.#all(resource);
    if (original?.signature === undefined) return;
    if (known.some(({ command }) => command === original.command)) return;
    await this.#kept.file(resource).save([...known, original].slice(-keptLimit));
  }

  #all(resource: string): readonly Signed[] {
    return this.#kept.find(resource)?.value ?? [];
  }
}

import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { readSpec, type Signed, type Spec, signedSchema } from '../protocol/spec.js';

/** Number of originals retained per resource. */
const keptLimit = 50;

/**
 * Stores the signed specs in which operators vouched for the content of recent versions. Rolling
 * out a kept version again requires such an original.
 */
export class Originals {
  readonly #host: RolloutHost;
  /** Keyed by resource, oldest first. */
  readonly #kept = new Map<string, readonly Signed[]>();

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /** The originals of a version, newest first. */
  of(resource: string, version: string): Signed[] {
    return this.#all(resource)
      .filter((spec) => readSpec({ spec })?.version === version)
      .reverse();
  }

  /** Stores the original from a verified spec. */
  async add({ resource, isKept, isRestart, envelope }: Spec): Promise<void> {
    const original = isKept ? envelope.original : envelope.spec;
    const known = this.#all(resource);
    if (isRestart || original?.signature === undefined) return;
    if (known.some(({ command }) => command === original.command)) return;
    const kept = [...known, original].slice(-keptLimit);
    this.#kept.set(resource, kept);
    await tryToWrite(this.#host, savedName(resource), JSON.stringify(kept));
  }

  #all(resource: string): readonly Signed[] {
    const saved = this.#host.saved.get(savedName(resource)) ?? '[]';
    return this.#kept.get(resource) ?? readJson(z.array(signedSchema), saved) ?? [];
  }
}

const savedName = (resource: string) => `originals ${resource}`;

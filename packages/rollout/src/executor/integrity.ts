// See docs/internals/protocol/content.md, "Verification".

import { reasonOf } from '@tserf/agent/experimental';
import { type StateFile, type StateFormat, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { clipReason } from '../protocol/limits.js';
import type { VersionSpec } from '../protocol/spec.js';

const findingSchema = z.object({
  /** The spec that was installed at the time. */
  specId: z.string(),
  damage: z.string(),
  /**
   * Whether the node repairs it automatically, because it was found after an unclean shutdown, or
   * the resource was empty.
   */
  needsRepair: z.boolean(),
});

const recordSchema = z.object({
  finding: findingSchema.optional(),
  /** Set when the plugin stops gracefully, and cleared when it starts. */
  isClean: z.boolean(),
});

export type IntegrityRecord = z.output<typeof recordSchema>;

/** Without a record, the last shutdown may have been unclean, so the version is verified. */
export const integrityFormat: StateFormat<IntegrityRecord> = {
  version: 1,
  kind: 'cache',
  schema: recordSchema,
  empty: { isClean: false },
};

/**
 * Number of verification requests to remember, so that several clients can each poll for the result
 * of their own request.
 */
const requestsLimit = 20;

/**
 * Tracks the result of the last full verification of a resource's installed version. Persists
 * across restarts.
 */
export class Integrity {
  readonly #name: string;
  readonly #host: RolloutHost;
  readonly #file: StateFile<IntegrityRecord>;
  /** Returns the installed spec, or undefined while a change is running. */
  readonly #installed: () => VersionSpec | undefined;
  #finding: z.output<typeof findingSchema> | undefined;
  /** Whether the last shutdown was unclean and no verification has completed since. */
  #isSuspect: boolean;
  readonly #requests = new Map<string, Promise<void>>();
  #running: Promise<void> = Promise.resolve();
  /**
   * The verification that will start once the current verification finishes. Requests that arrive
   * in the meantime are coalesced into it.
   */
  #queued: Promise<void> | undefined;
  /** Counts changes, so that a verification that overlapped with one can be discarded. */
  #changes = 0;

  constructor(
    name: string,
    host: RolloutHost,
    file: StateFile<IntegrityRecord>,
    installed: () => VersionSpec | undefined,
  ) {
    this.#file = file;
    this.#name = name;
    this.#host = host;
    this.#installed = installed;
    this.#finding = file.value.finding;
    this.#isSuspect = !file.value.isClean;
  }

  /** Whether the resource has anything to verify. */
  get isVerifiable(): boolean {
    return this.#host.resource(this.#name)?.verify !== undefined;
  }

  findingFor(spec: VersionSpec | undefined): { damage: string; needsRepair: boolean } | undefined {
    return this.#finding?.specId === spec?.id ? this.#finding : undefined;
  }

  /** Call this when the plugin starts, after any interrupted change has completed. */
  async open(): Promise<void> {
    if (!this.isVerifiable) return;
    await (this.#isSuspect ? this.verify('start') : this.#save({ isClean: false }));
  }

  /** Call this when the plugin stops, after all writes have finished. */
  async close(): Promise<void> {
    if (this.isVerifiable && !this.#isSuspect) await this.#save({ isClean: true });
  }

  /** Verifies the installed version, at most once per ID. Never rejects. */
  verify(id: string): Promise<void> {
    const request = this.#requests.get(id) ?? this.#enqueue();
    this.#requests.set(id, request);
    for (const oldest of this.#requests.keys())
      if (this.#requests.size > requestsLimit) this.#requests.delete(oldest);
    return request;
  }

  /** Resolves when all verifications requested so far have completed. */
  settled(): Promise<void> {
    return this.#running;
  }

  beginChange(): void {
    this.#changes += 1;
  }

  /** Records that the installed version is gone or stopped, so that only a successful change counts. */
  async markEmpty(spec: VersionSpec): Promise<void> {
    if (!this.isVerifiable || this.findingFor(spec)?.needsRepair) return;
    this.#finding = { specId: spec.id, damage: 'it has not been started yet', needsRepair: true };
    await this.#save({ isClean: false });
  }

  /** Clears any damage, because applying a version repairs it. */
  async markIntact(): Promise<void> {
    this.#finding = undefined;
    this.#isSuspect = false;
    if (this.isVerifiable) await this.#save({ isClean: false });
  }

  #enqueue(): Promise<void> {
    this.#queued ??= this.#running.then(() => {
      this.#queued = undefined;
      return this.#verifyNow();
    });
    this.#running = this.#queued;
    return this.#queued;
  }

  async #verifyNow(): Promise<void> {
    const host = this.#host;
    const resource = host.resource(this.#name);
    const spec = this.#installed();
    const changes = this.#changes;
    if (spec === undefined || resource === undefined) return;
    const damage = await resource
      .verify?.(spec, host.signal)
      .catch((error) => `it cannot be verified: ${reasonOf(error)}`);
    if (host.signal.aborted || changes !== this.#changes) return;
    const needsRepair = this.#isSuspect || (this.findingFor(spec)?.needsRepair ?? false);
    if (damage !== undefined) host.log.warn(`${this.#name}: ${damage}`);
    this.#finding =
      damage === undefined
        ? undefined
        : { specId: spec.id, damage: clipReason(damage), needsRepair };
    this.#isSuspect = false;
    await this.#save({ isClean: false });
  }

  async #save({ isClean }: { readonly isClean: boolean }): Promise<void> {
    await this.#file.save({ finding: this.#finding, isClean });
  }
}

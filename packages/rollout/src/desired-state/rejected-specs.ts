// See docs/internals/protocol/rollouts.md, "What a node may run".

import { type MemberSelector, memberSelector } from '@tserf/agent/experimental';
import { listFormat, type StateFile, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { compare, endsStop, startedMsOf } from '../protocol/precedence.js';
import { readSpec, storedEnvelopeSchema } from '../protocol/read-spec.js';
import { hasVersion, type Spec, type VersionSpec } from '../protocol/spec.js';

/** Maximum number of resources for which to remember each kind of rejected spec. */
const resourcesLimit = 1_000;

/** A committed spec that this node rejects because of its signer. */
export interface RejectedSpec<Rejected extends Spec = Spec> {
  readonly spec: Rejected;
  readonly message: string;
}

const savedSchema = z.object({ envelope: storedEnvelopeSchema, message: z.string() });

/** A node that loses this file gets the specs again from its peers. */
export const rejectedSpecsFormat = listFormat({ version: 1, kind: 'cache', entry: savedSchema });

type SavedFile = StateFile<readonly z.output<typeof savedSchema>[]>;

/**
 * The newest specs of each resource that this node has rejected. They are saved, because after a
 * restart, the node may start an app before any peer has told it of them again.
 */
export class RejectedSpecs {
  readonly #host: RolloutHost;
  readonly #file: SavedFile;
  readonly #selectors = new WeakMap<Spec, MemberSelector>();
  /** Those for this node. A later `forget` takes the place of a version. */
  readonly #assignments = new Map<string, RejectedSpec>();
  readonly #stops = new Map<string, RejectedSpec>();
  /** Those that end stops, whichever nodes they were for. */
  readonly #starts = new Map<string, RejectedSpec>();
  /** Why a version was rejected, whichever nodes that was for. */
  readonly #reasons = new Map<string, string>();
  #isSaved = true;

  static async open(host: RolloutHost): Promise<RejectedSpecs> {
    const file = await host.stateFile('rejected-specs.json', rejectedSpecsFormat);
    const specs = new RejectedSpecs(host, file);
    for (const { envelope, message } of file.salvaged) {
      const spec = readSpec(envelope);
      if (spec !== undefined) await specs.add({ spec, message }, { isConfigured: true });
    }
    specs.#isSaved = true;
    return specs;
  }

  private constructor(host: RolloutHost, file: SavedFile) {
    this.#host = host;
    this.#file = file;
  }

  /** The resources that may have a rejected version for this node. */
  get resources(): readonly string[] {
    return [...this.#assignments.keys()];
  }

  /** @param options `isConfigured` says whether this node has the spec's resource. */
  async add(found: RejectedSpec, { isConfigured }: { readonly isConfigured: boolean }) {
    const { spec, message } = found;
    if (hasVersion(spec) && this.#reasons.size < resourcesLimit)
      this.#reasons.set(spec.resource, message);
    if (startedMsOf(spec) !== undefined) this.#keepNewest(this.#starts, found);
    if (!isConfigured) return;
    this.#selectors.set(spec, await memberSelector(spec.to).catch(() => () => false));
    if (!this.#selectsSelf(spec)) return;
    if (spec.type === 'stop') this.#keepNewest(this.#stops, found);
    if (hasVersion(spec) || spec.type === 'forget') this.#keepNewest(this.#assignments, found);
  }

  /** @param known The accepted spec that assigns this node its version, or forgets that. */
  versionAfter(resource: string, known: Spec | undefined): RejectedSpec<VersionSpec> | undefined {
    const { spec, message = '' } = this.#assignments.get(resource) ?? {};
    // The node's tags may have changed since.
    if (!hasVersion(spec) || !this.#selectsSelf(spec)) return undefined;
    return known && compare(known, spec) >= 0 ? undefined : { spec, message };
  }

  /** The rejected stop, unless one of the accepted specs or a rejected one has ended it. */
  stopOf(resource: string, accepted: readonly Spec[]): RejectedSpec | undefined {
    const stop = this.#stops.get(resource);
    if (stop === undefined || this.endOf(stop.spec) !== undefined) return undefined;
    return accepted.some((spec) => endsStop(spec, stop.spec)) ? undefined : stop;
  }

  /** The rejected spec that may have ended a stop on other members. */
  endOf(stop: Spec): RejectedSpec | undefined {
    const start = this.#starts.get(stop.resource);
    return start && endsStop(start.spec, stop) ? start : undefined;
  }

  /** Why this node lacks a version that other members may have. */
  reasonFor(resource: string): string | undefined {
    return this.#reasons.get(resource);
  }

  /** Writes those that concern this node, unless they are on disk already. Never rejects. */
  async save(): Promise<void> {
    if (this.#isSaved) return;
    this.#isSaved = true;
    const own = [...this.#assignments.values(), ...this.#stops.values()];
    const ends = [...this.#stops.values()].flatMap(({ spec }) => this.endOf(spec) ?? []);
    const entries = [...new Set([...own, ...ends])].map((each) => ({
      envelope: each.spec.envelope,
      message: each.message,
    }));
    if ((await this.#file.save(entries)) !== undefined) this.#isSaved = false;
  }

  #selectsSelf(spec: Spec): boolean {
    return this.#selectors.get(spec)?.(this.#host.self) ?? false;
  }

  #keepNewest(byResource: Map<string, RejectedSpec>, found: RejectedSpec): void {
    const { spec } = found;
    const other = byResource.get(spec.resource)?.spec;
    if (other ? compare(spec, other) <= 0 : byResource.size >= resourcesLimit) return;
    byResource.set(spec.resource, found);
    this.#isSaved = false;
  }
}

import { createHash } from 'node:crypto';
import { type MemberSelector, memberSelector, readJson, z } from '@tserf/agent/plugin';
import { type Member, type RolloutHost, tryToWrite } from '../host/host.js';
import { fitting } from '../protocol/message-size.js';
import { admit, compare, readSpec, remember, type Spec } from '../protocol/spec.js';
import type { Verifier } from './verifier.js';

/** Far more than a cluster needs. Further resources are ignored. */
export const resourcesLimit = 10_000;

const fileName = 'specs';

const savedSchema = z.object({
  highest: z.record(z.string(), z.number()),
  specs: z.array(z.string()),
});

/** The desired state: the specs that have succeeded, by resource. Anti-entropy replicates it to all members. */
export class SpecStore {
  readonly #host: RolloutHost;
  readonly #verifier: Verifier;
  readonly #specs = new Map<string, readonly Spec[]>();
  readonly #selectors = new WeakMap<Spec, MemberSelector>();
  /** The highest plausible spec number of each resource. See `admit`. */
  readonly #highest = new Map<string, number>();
  #digest: string | undefined;

  static async open(host: RolloutHost, verifier: Verifier): Promise<SpecStore> {
    const store = new SpecStore(host, verifier);
    // Without a readable file, the specs come from the other members.
    const saved = readJson(savedSchema, host.saved.get(fileName) ?? '');
    for (const [resource, highest] of Object.entries(saved?.highest ?? {}))
      store.#highest.set(resource, highest);
    // Specs whose key was revoked stay, so that older ones cannot take their place. No step is done for them.
    await store.#add(saved?.specs ?? [], async () => true);
    return store;
  }

  private constructor(host: RolloutHost, verifier: Verifier) {
    this.#verifier = verifier;
    this.#host = host;
  }

  get resources(): readonly string[] {
    return [...this.#specs.keys()];
  }

  get all(): readonly Spec[] {
    return [...this.#specs.values()].flat();
  }

  /** Equal for members that know the same specs. */
  get digest(): string {
    if (this.#digest !== undefined) return this.#digest;
    const ids = this.all.map(({ id }) => id).sort();
    this.#digest = createHash('sha256').update(ids.join(' ')).digest('hex');
    return this.#digest;
  }

  of(resource: string): readonly Spec[] {
    return this.#specs.get(resource) ?? [];
  }

  newest(resource: string): Spec | undefined {
    return this.of(resource).toSorted(compare).at(-1);
  }

  /** The number of a new spec: higher than that of all known ones and of these. Impossible ones don't count. */
  nextNumber(resource: string, others: readonly Spec[]): number {
    let highest = this.#highestOf(resource);
    for (const { number } of others) highest = admit(highest, number, this.#host.clockMs()).highest;
    return highest + 1;
  }

  /** The newest spec for this member. */
  desiredFor(member: Member, resource: string): Spec | undefined {
    return this.of(resource)
      .filter((spec) => this.isFor(spec, member))
      .sort(compare)
      .at(-1);
  }

  isFor(spec: Spec, member: Member): boolean {
    return this.#selectors.get(spec)?.(member) ?? false;
  }

  /** The specs from the `offset`-th, as many as one answer can have. */
  page(offset: number): string[] {
    return fitting(this.all.slice(offset).map(({ text }) => text));
  }

  /** Stores untrusted specs from other members. Resolves, after the write, to whether any was new. */
  async learn(texts: readonly string[]): Promise<boolean> {
    if (!(await this.#add(texts, (spec) => this.#verifier.acceptsSuccess(spec)))) return false;
    const highest = Object.fromEntries(this.#highest);
    const specs = this.all.map(({ text }) => text);
    await tryToWrite(this.#host, fileName, JSON.stringify({ highest, specs }));
    return true;
  }

  #highestOf(resource: string): number {
    return this.#highest.get(resource) ?? 0;
  }

  async #add(
    texts: readonly string[],
    acceptsSuccess: (spec: Spec) => Promise<boolean>,
  ): Promise<boolean> {
    let isNew = false;
    for (const text of texts) {
      const spec = readSpec(text);
      if (spec === undefined || !remember(this.of(spec.resource), spec).includes(spec)) continue;
      if (!(await acceptsSuccess(spec))) continue;
      const selector = await memberSelector(spec.to).catch(() => undefined);
      if (selector === undefined) continue;
      const { resource, number } = spec;
      if (!this.#highest.has(resource) && this.#highest.size >= resourcesLimit) continue;
      const { isAdmitted, highest } = admit(
        this.#highestOf(resource),
        number,
        this.#host.clockMs(),
      );
      this.#highest.set(resource, highest);
      const known = this.of(resource);
      const specs = isAdmitted ? remember(known, spec) : known;
      if (specs === known) continue;
      this.#selectors.set(spec, selector);
      this.#specs.set(resource, specs);
      isNew = true;
    }
    if (isNew) this.#digest = undefined;
    return isNew;
  }
}

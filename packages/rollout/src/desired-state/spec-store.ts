import { type MemberSelector, memberSelector, readJson, z } from '@tserf/agent/plugin';
import { type Member, type RolloutHost, tryToWrite } from '../host/host.js';
import { authorize, rejected } from '../protocol/authorize.js';
import { sha256Of } from '../protocol/file-ref.js';
import type { Acknowledgment } from '../protocol/messages.js';
import {
  compare,
  type Envelope,
  envelopeSchema,
  readSpec,
  remember,
  type Spec,
} from '../protocol/spec.js';
import { Originals } from './originals.js';
import type { Verifier } from './verifier.js';

/** Far more than a cluster needs. Further resources are rejected. */
const resourcesLimit = 10_000;

/** How many rejected specs are remembered, so that each is written to the audit log only once. */
const auditedLimit = 1_000;

const fileName = 'specs';

/** The desired state: the committed specs, by resource. Anti-entropy replicates it to all members. */
export class SpecStore {
  readonly originals: Originals;
  /** Called after a new spec was stored. */
  onChange: () => void = () => {};
  readonly #host: RolloutHost;
  readonly #verifier: Verifier;
  /** Oldest first. */
  readonly #specs = new Map<string, readonly Spec[]>();
  readonly #selectors = new WeakMap<Spec, MemberSelector>();
  readonly #audited = new Set<string>();
  #digest: string | undefined;

  static async open(host: RolloutHost, verifier: Verifier): Promise<SpecStore> {
    const store = new SpecStore(host, verifier);
    // Without a readable file, the specs come from the other members.
    const saved = readJson(z.array(envelopeSchema), host.saved.get(fileName) ?? '[]') ?? [];
    // A spec whose key was revoked stays, so that an older one cannot take its place. It is not applied.
    for (const spec of saved.flatMap((envelope) => readSpec(envelope) ?? []))
      await store.#add(spec);
    return store;
  }

  private constructor(host: RolloutHost, verifier: Verifier) {
    this.originals = new Originals(host);
    this.#verifier = verifier;
    this.#host = host;
  }

  get resources(): readonly string[] {
    return [...this.#specs.keys()];
  }

  get all(): readonly Spec[] {
    return [...this.#specs.values()].flat();
  }

  /** Equal on members that store the same specs. */
  get digest(): string {
    if (this.#digest === undefined) {
      const ids = this.all.map(({ id }) => id);
      this.#digest = sha256Of(ids.sort().join(' '));
    }
    return this.#digest;
  }

  of(resource: string): readonly Spec[] {
    return this.#specs.get(resource) ?? [];
  }

  newest(resource: string): Spec | undefined {
    return this.of(resource).at(-1);
  }

  /** The newest spec that selects this member. */
  desiredFor(member: Member, resource: string): Spec | undefined {
    return this.newestFor([member], resource);
  }

  /** The newest spec that selects any of these members. */
  newestFor(members: readonly Member[], resource: string): Spec | undefined {
    return this.of(resource).findLast((spec) => members.some((each) => this.selects(spec, each)));
  }

  /** For a spec of this store. */
  selects(spec: Spec, member: Member): boolean {
    return this.#selectors.get(spec)?.(member) ?? false;
  }

  /** Stores untrusted specs that have a valid signature and commit. Resolves after the write, with a reply for each envelope. */
  async learn(envelopes: readonly Envelope[]): Promise<Acknowledgment[]> {
    const before = this.digest;
    const replies: Acknowledgment[] = [];
    for (const envelope of envelopes) replies.push(await this.#learn(readSpec(envelope)));
    if (this.digest === before) return replies;
    await tryToWrite(this.#host, fileName, JSON.stringify(this.all.map((spec) => spec.envelope)));
    this.onChange();
    return replies;
  }

  async #learn(spec: Spec | undefined): Promise<Acknowledgment> {
    if (spec === undefined) return rejected('malformed', 'the spec cannot be read');
    const known = this.of(spec.resource);
    if (remember(known, spec) === known) return { status: 'ok' };
    const verdict = await this.#verifier.rejection(spec);
    const rejection = authorize({ type: 'commit', proof: spec.envelope.commit }, { spec, verdict });
    if (rejection !== undefined) {
      await this.#audit(spec, rejection.message);
      return rejection;
    }
    const reply = await this.#add(spec);
    if (reply.status === 'ok') await this.originals.add(spec);
    return reply;
  }

  async #add(spec: Spec): Promise<Acknowledgment> {
    const selector = await memberSelector(spec.to).catch(() => undefined);
    if (selector === undefined) return rejected('malformed', 'the spec has an invalid pattern');
    if (!this.#specs.has(spec.resource) && this.#specs.size >= resourcesLimit)
      return rejected('refused', `this node already stores ${resourcesLimit} resources`);
    this.#selectors.set(spec, selector);
    this.#specs.set(spec.resource, remember(this.of(spec.resource), spec).toSorted(compare));
    this.#digest = undefined;
    return { status: 'ok' };
  }

  async #audit(spec: Spec, reason: string): Promise<void> {
    if (this.#audited.has(spec.id)) return;
    if (this.#audited.size >= auditedLimit) this.#audited.clear();
    this.#audited.add(spec.id);
    await this.#verifier.record(spec, 'refused', reason);
  }
}

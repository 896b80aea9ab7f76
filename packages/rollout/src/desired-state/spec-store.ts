import {
  type MemberSelector,
  memberSelector,
  reasonOf,
  type ServiceStop,
} from '@tserf/agent/experimental';
import { listFormat, type StateFile, TserfError } from '@tserf/agent/plugin';
import type { Member, RolloutHost } from '../host/host.js';
import { sha256Of } from '../manifest/manifest.js';
import { authorize, rejected } from '../protocol/authorize.js';
import { ownerOf } from '../protocol/auxiliary.js';
import type { Envelope } from '../protocol/envelope.js';
import type { Acknowledgment, Rejection } from '../protocol/messages.js';
import { compare, endsStop, remember, startedMsOf, stopsEndedMs } from '../protocol/precedence.js';
import { readSpec, storedEnvelopeSchema } from '../protocol/read-spec.js';
import { similarResourceHint } from '../protocol/similar-resource.js';
import { hasVersion, type Spec, type SpecOf, type VersionSpec } from '../protocol/spec.js';
import { Migrations } from './migrations.js';
import { Originals } from './originals.js';
import { type RejectedSpec, RejectedSpecs } from './rejected-specs.js';
import type { Verifier } from './verifier.js';

/**
 * Maximum number of resources per action, set far higher than any cluster needs. Specs for
 * additional resources are rejected.
 */
const resourcesLimit = 10_000;

/** Number of rejected specs remembered to deduplicate audit log entries. */
const auditedLimit = 1_000;

/** @public Exported for the test of recorded formats. */
export const specsFormat = listFormat({
  version: 1,
  kind: 'record',
  entry: storedEnvelopeSchema,
  remedy:
    'other members restore it automatically; if none can, restore data_dir from a backup, or move the file away, restart the agent and roll out everything again: the nodes keep their secrets, and what is stopped stays stopped',
});

interface SavedState {
  readonly file: StateFile<readonly Envelope[]>;
  readonly originals: Originals;
  readonly migrations: Migrations;
  readonly rejected: RejectedSpecs;
}

/**
 * The desired state: the committed specs, by resource. Anti-entropy replicates it to all members.
 */
export class SpecStore {
  readonly originals: Originals;
  readonly migrations: Migrations;
  readonly rejected: RejectedSpecs;
  /** Called after a new spec has been stored. */
  onChange: () => void = () => {};
  /** Returns the specs that are installed on this node. */
  installed: () => readonly VersionSpec[] = () => [];
  readonly #file: SavedState['file'];
  readonly #host: RolloutHost;
  readonly #verifier: Verifier;
  /** The specs of each resource, oldest first. */
  readonly #specs = new Map<string, readonly Spec[]>();
  readonly #selectors = new WeakMap<Spec, MemberSelector>();
  readonly #audited = new Set<string>();
  #digest: string | undefined;
  /** The digest of the specs that are on disk. */
  #savedDigest: string | undefined;

  static async open(host: RolloutHost, verifier: Verifier): Promise<SpecStore> {
    const file = await host.stateFile('specs.json', specsFormat);
    const originals = await Originals.open(host);
    const migrations = await Migrations.open(host);
    const rejected = await RejectedSpecs.open(host);
    const store = new SpecStore(host, verifier, { file, originals, migrations, rejected });
    // Load the specs without verifying them. A spec whose key was revoked is kept but not applied,
    // so that an older spec cannot take its place.
    for (const spec of file.salvaged.flatMap((envelope) => readSpec(envelope) ?? []))
      await store.#add(spec);
    store.#savedDigest = store.digest;
    return store;
  }

  private constructor(host: RolloutHost, verifier: Verifier, saved: SavedState) {
    this.originals = saved.originals;
    this.migrations = saved.migrations;
    this.rejected = saved.rejected;
    this.#file = saved.file;
    this.#verifier = verifier;
    this.#host = host;
  }

  /** Why the file is unreadable. Until it is restored, any spec may be missing from this store. */
  get problem(): string | undefined {
    return this.#file.problem;
  }

  assertReadable(): void {
    this.#file.assertReadable();
  }

  /**
   * Replaces an unreadable file, once this store has the same specs as a member whose file is
   * intact. That member may be new or outdated, so the specs must also account for everything that
   * is installed here. Otherwise, this node would go back to an older version.
   */
  async restoreIfEqual(digest: string): Promise<void> {
    if (this.problem === undefined || digest !== this.digest || this.#specs.size === 0) return;
    const isCovered = (installed: Spec) =>
      this.allOf(installed.resource).some(
        (spec) => assignsVersions(spec) && compare(spec, installed) >= 0,
      );
    if (!this.installed().every(isCovered)) return;
    const { log } = this.#host;
    await this.#file.restore(this.all.map((spec) => spec.envelope)).then(
      () => log.info(`restored ${this.#file.path} from another member`),
      (error) => log.error(`cannot restore ${this.#file.path}: ${reasonOf(error)}`),
    );
    this.onChange();
  }

  get resources(): readonly string[] {
    return [...this.#specs.keys()];
  }

  get all(): readonly Spec[] {
    return [...this.#specs.values()].flat();
  }

  /** A hash that is equal on members that store the same specs. */
  get digest(): string {
    if (this.#digest === undefined) {
      const ids = this.all.map(({ id }) => id);
      this.#digest = sha256Of(ids.sort().join(' '));
    }
    return this.#digest;
  }

  /** The specs that say which versions the nodes should have, oldest first. */
  of(resource: string): readonly VersionSpec[] {
    const all = this.allOf(resource);
    return all.slice(all.findLastIndex(({ type }) => type === 'forget') + 1).filter(hasVersion);
  }

  /** All specs of a resource, whatever their action, oldest first. */
  allOf(resource: string): readonly Spec[] {
    return this.#specs.get(resource) ?? [];
  }

  /** Returns the error for a command that needs a version when the resource has none. */
  noVersionError(resource: string): Error {
    const { kind } = this.#host;
    if (this.isForgotten(resource))
      return new TserfError(
        'NOT_FOUND',
        `${resource} was removed or forgotten, so it has no version: roll one out first`,
      );
    const distrust = this.rejected.reasonFor(resource);
    if (distrust !== undefined)
      return new TserfError('DENIED', `${resource} must be rolled out again: ${distrust}`);
    const known = this.resources.filter((name) => !this.isForgotten(name) && !ownerOf(kind, name));
    return new TserfError(
      'NOT_FOUND',
      `${resource} has no version yet${similarResourceHint(resource, known)}`,
    );
  }

  /** Whether other members may have a version that this node lacks because of its signer. */
  hasRejectedVersion(resource: string): boolean {
    return this.rejected.reasonFor(resource) !== undefined;
  }

  newest(resource: string): VersionSpec | undefined {
    return this.of(resource).at(-1);
  }

  /** The last `forget` of a resource, unless a later version for all nodes has superseded it. */
  lastForget(resource: string): SpecOf<'forget'> | undefined {
    return this.allOf(resource).findLast((spec) => spec.type === 'forget');
  }

  /** Whether a resource was forgotten, and no node has been given a version since. */
  isForgotten(resource: string): boolean {
    return this.lastForget(resource) !== undefined && this.newest(resource) === undefined;
  }

  /** The newest of the specs in `of` that selects this member. */
  desiredFor(member: Member, resource: string): VersionSpec | undefined {
    return this.of(resource).findLast((spec) => this.selects(spec, member));
  }

  /** The `forget` because of which this member has no desired version, if any. */
  forgetFor(member: Member, resource: string): SpecOf<'forget'> | undefined {
    return this.desiredFor(member, resource) ? undefined : this.lastForget(resource);
  }

  /** The newest spec that selects this member, whatever its action. */
  latestFor(member: Member, resource: string): Spec | undefined {
    return this.allOf(resource).findLast((spec) => this.selects(spec, member));
  }

  /** The stop that is in force, if any. It applies to all nodes. */
  stopOf(resource: string): SpecOf<'stop'> | undefined {
    const stop = this.allOf(resource).findLast((spec) => spec.type === 'stop');
    return stop && !this.#isEnded(stop) ? stop : undefined;
  }

  /** Returns a stop that a member reports, unless a spec has ended it. This node may have rejected it. */
  unendedStop(resource: string, reported: ServiceStop | undefined): ServiceStop | undefined {
    const endedMs = stopsEndedMs(this.allOf(resource)) ?? 0;
    return reported !== undefined && reported.atMs > endedMs ? reported : undefined;
  }

  #isEnded(stop: Spec): boolean {
    return this.allOf(stop.resource).some((spec) => endsStop(spec, stop));
  }

  /** When an operator last started a resource, or forgot it. Undefined if none has. */
  startedMs(resource: string): number | undefined {
    const timesMs = this.allOf(resource).flatMap((spec) => startedMsOf(spec) ?? []);
    return timesMs.length > 0 ? Math.max(...timesMs) : undefined;
  }

  /** Whether a spec selects a member. The spec must come from this store. */
  selects(spec: Spec, member: Member): boolean {
    return this.#selectors.get(spec)?.(member) ?? false;
  }

  /** A version of a needed resource that would be desired here if this node trusted its signer. */
  rejectedVersion(isNeeded: (resource: string) => boolean): RejectedSpec<VersionSpec> | undefined {
    const versionOf = (resource: string) => {
      const known = this.desiredFor(this.#host.self, resource) ?? this.lastForget(resource);
      return this.rejected.versionAfter(resource, known);
    };
    return this.rejected.resources.filter(isNeeded).map(versionOf).find(Boolean);
  }

  /**
   * Verifies untrusted specs, and stores each one that has a valid signature and commit. Resolves
   * to one reply per envelope, which is `ok` only if the spec is on disk.
   */
  async learn(envelopes: readonly Envelope[]): Promise<Acknowledgment[]> {
    const before = this.digest;
    const replies: Acknowledgment[] = [];
    for (const envelope of envelopes) replies.push(await this.#learn(readSpec(envelope)));
    const failure = await this.save();
    if (this.digest !== before) this.onChange();
    if (failure === undefined) return replies;
    return replies.map((reply) => (reply.status === 'ok' ? rejected('not-saved', failure) : reply));
  }

  /** Writes the specs, unless they are on disk already. Resolves to the failure, if any. */
  async save(): Promise<string | undefined> {
    await this.rejected.save();
    const { digest } = this;
    if (digest === this.#savedDigest) return undefined;
    const failure = await this.#file.save(this.all.map((spec) => spec.envelope));
    if (failure === undefined) this.#savedDigest = digest;
    return failure;
  }

  async #learn(spec: Spec | undefined): Promise<Acknowledgment> {
    if (spec === undefined) return rejected('malformed', 'the spec is malformed');
    if (spec.type === 'restart')
      return rejected('malformed', 'a restart cannot be stored as desired state');
    const known = this.allOf(spec.resource);
    if (remember(known, spec) === known) return { status: 'ok' };
    const verdict = await this.#verifier.rejection(spec);
    const rejection = authorize({ type: 'commit', proof: spec.envelope.commit }, { spec, verdict });
    if (rejection !== undefined) {
      if (rejection === verdict) await this.#noteRejected(spec, rejection);
      await this.#audit(spec, rejection.message);
      return rejection;
    }
    if (!this.#hasRoomFor(spec.resource))
      return rejected('refused', `this node already stores ${resourcesLimit} resources`);
    const reply = await this.#add(spec);
    if (reply.status !== 'ok') return reply;
    if (hasVersion(spec)) await this.originals.add(spec);
    if (this.isForgotten(spec.resource)) await this.migrations.forget(spec.resource);
    return reply;
  }

  #hasRoomFor(resource: string): boolean {
    if (this.#specs.has(resource) || this.#specs.size < resourcesLimit) return true;
    // Apply the limit per action. Otherwise, an attacker with a stolen key could fill the store,
    // and nodes that are currently offline would have no room for the spec that revokes the key.
    const action = this.#host.action(resource);
    const alike = this.resources.filter((name) => this.#host.action(name) === action);
    return alike.length < resourcesLimit;
  }

  async #noteRejected(spec: Spec, { code, message }: Rejection): Promise<void> {
    // An operator could not replace a forged spec that is dated in the future.
    if (code === 'clock-skew' || spec.atMs > this.#host.clockMs()) return;
    const isConfigured = this.#host.resource(spec.resource) !== undefined;
    await this.rejected.add({ spec, message }, { isConfigured });
  }

  async #add(spec: Spec): Promise<Acknowledgment> {
    const selector = await memberSelector(spec.to).catch(() => undefined);
    if (selector === undefined) return rejected('malformed', 'the spec has an invalid pattern');
    this.#selectors.set(spec, selector);
    this.#specs.set(spec.resource, remember(this.allOf(spec.resource), spec));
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

function assignsVersions(spec: Spec): boolean {
  return hasVersion(spec) || spec.type === 'forget';
}

import { TserfError } from '@tserf/agent/plugin';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import { askAll, type RolloutHost } from '../host/host.js';
import type { HistoryEntry } from '../protocol/history.js';
import { migratedLimit } from '../protocol/migration.js';
import type { Change, Draft } from '../protocol/requests.js';
import {
  currentVersion,
  isSame,
  readSpec,
  type Signed,
  type Spec,
  type Version,
  versionBefore,
} from '../protocol/spec.js';
import type { Census } from './census.js';
import type { Intent } from './descriptions.js';

/**
 * Fills in the parts of a spec that its signer cannot know. Error messages are shown to the
 * operator.
 */
export class Drafts {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #verifier: Verifier;

  constructor(host: RolloutHost, store: SpecStore, verifier: Verifier) {
    this.#host = host;
    this.#store = store;
    this.#verifier = verifier;
  }

  /**
   * Resolves a change against the desired state. Rollbacks are idempotent: a second rollback
   * resolves to the same version as the first.
   */
  intentOf(change: Change): Intent {
    if (change.type === 'update') return change;
    const { resource } = change;
    if (change.type === 'restart')
      return { ...currentVersion, resource, to: change.to, isRestart: true };
    const newest = this.#store.newest(resource);
    if (newest?.content === undefined) throw this.#store.noVersionError(resource);
    // If there is no previous version, `draft` reports the error once the targets have responded.
    const { version, content } = newest.isRollback ? newest : (newest.before ?? newest);
    return { resource, version, content, to: newest.to, isRollback: true };
  }

  /**
   * @param lastRollouts The resource's most recent rollouts, as recorded by this node and the
   *   targets.
   */
  async draft(
    change: Change,
    census: Census,
    lastRollouts: readonly HistoryEntry[],
  ): Promise<Draft> {
    const intent = this.intentOf(change);
    const { resource, version, content, to } = intent;
    const newest = this.#store.newest(resource);
    const earliestMs = (newest?.atMs ?? 0) + 1;
    if (change.type === 'restart') return { version, content, to, earliestMs, evidence: {} };
    const migrated = census.migrated.length > 0 ? census.migrated.slice(-migratedLimit) : undefined;
    if (change.type === 'rollback' && newest !== undefined) {
      this.#checkRollback(change, newest, lastRollouts);
      const evidence = {
        original: await this.#original(resource, intent),
        undoes: newest.envelope.spec,
      };
      return { version, content, to, migrated, earliestMs, evidence };
    }
    const before = this.before(intent, census);
    const isKept = change.type === 'update' && change.isKept;
    const evidence = {
      original: isKept ? await this.#keptOriginal(resource, intent) : undefined,
      previous: before && (await this.#knownOriginal(resource, before)),
    };
    return { version, content, to, before, migrated, earliestMs, evidence };
  }

  /** Returns the version that a rollback of this update would restore. */
  before(intent: Intent, { nodes }: Census): Version | undefined {
    const targets = nodes.flatMap(({ name, role }) =>
      role === 'target' ? (this.#host.member(name) ?? []) : [],
    );
    return versionBefore(intent, this.#store.newestFor(targets, intent.resource));
  }

  /** Whether another rollout has succeeded since this spec was drafted. */
  isOutdated(spec: Spec, census: Census): boolean {
    const newest = this.#store.newest(spec.resource);
    if (newest !== undefined && newest.atMs >= spec.atMs) return true;
    if (spec.isRestart) return false;
    if (spec.isRollback) return newest?.envelope.spec.command !== spec.envelope.undoes?.command;
    return !isSame(spec.before, this.before(spec, census));
  }

  #checkRollback(
    { resource, version: expected }: Extract<Change, { type: 'rollback' }>,
    newest: Spec,
    lastRollouts: readonly HistoryEntry[],
  ): void {
    const previous = newest.isRollback ? newest.version : newest.before?.version;
    const latestFirst = lastRollouts.toSorted((one, other) => other.beganMs - one.beganMs);
    const failed = latestFirst.find(
      ({ action, result, follows }) =>
        action === 'update' && result !== 'succeeded' && follows === newest.id,
    );
    if (failed !== undefined && expected === undefined) {
      const command = `tserf ${this.#host.kind.command} rollback ${resource} ${previous}`;
      const further =
        previous === undefined || newest.isRollback ? '' : ` To go back further, run "${command}"`;
      throw new TserfError(
        'CONFLICT',
        `nothing to roll back: ${resource} ${failed.version} did not succeed, and its nodes roll back automatically. The last successful rollout (${newest.version}) still applies.${further}`,
      );
    }
    if (previous === undefined)
      throw new TserfError('NOT_FOUND', `${resource} had no version before ${newest.version}`);
    if (expected !== undefined && expected !== previous)
      throw new TserfError(
        'CONFLICT',
        `a rollback of ${resource} would restore ${previous}, not ${expected} (to get another version, roll it out explicitly)`,
      );
  }

  /**
   * Finds the original for content that a member proposed. That member could have forged one with
   * an expired key, so such an original counts only if this node already knows the version.
   */
  async #keptOriginal(resource: string, version: Version): Promise<Signed | undefined> {
    const kept = this.#store.originals.of(resource, version.version);
    const own = await this.#verifier.originalOf(resource, version, kept);
    if (own !== undefined) return own;
    const original = await this.#original(resource, version);
    if (this.#store.of(resource).some(({ before }) => isSame(before, version))) return original;
    const spec = original && readSpec({ spec: original });
    return spec && (await this.#verifier.rejection(spec)) === undefined ? original : undefined;
  }

  async #original(resource: string, version: Version): Promise<Signed | undefined> {
    const known = await this.#knownOriginal(resource, version);
    if (known !== undefined || this.#host.operators === undefined) return known;
    const input = { resource, version: version.version };
    const { replies } = await askAll(this.#host, 'find', input, { tries: 2 });
    const candidates = [...replies.values()].flatMap(({ originals }) => originals);
    return this.#verifier.originalOf(resource, version, candidates);
  }

  async #knownOriginal(resource: string, version: Version): Promise<Signed | undefined> {
    if (this.#host.operators === undefined) return undefined;
    const enclosed = this.#store
      .of(resource)
      .flatMap(({ envelope }) => [envelope.spec, envelope.original, envelope.previous]);
    const kept = this.#store.originals.of(resource, version.version);
    return this.#verifier.originalOf(resource, version, [...enclosed, ...kept]);
  }
}

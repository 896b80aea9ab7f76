import { isDeepStrictEqual } from 'node:util';
import type { ServiceStop } from '@tserf/agent/experimental';
import { assignmentsBefore, placeSpecs, selectedNames } from '../desired-state/placement.js';
import { signingOrder } from '../desired-state/signing-order.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import { askAll, type Member, type RolloutHost } from '../host/host.js';
import type { Signed } from '../protocol/envelope.js';
import { sampleOf } from '../protocol/limits.js';
import { migratedLimit } from '../protocol/migration.js';
import { compare, endsStop } from '../protocol/precedence.js';
import type { Change, Draft } from '../protocol/requests.js';
import { RollbackRefusedError } from '../protocol/rollback.js';
import {
  type Assignment,
  hasVersion,
  isSame,
  type RolloutSpec,
  type Spec,
  type Version,
  type VersionSpec,
} from '../protocol/spec.js';
import type { Census } from './census.js';
import { decideRollback, type Fleet, type Rollback, rollbackChoices } from './rollback.js';

type RollbackRequest = Pick<Spec, 'resource' | 'to'> & { readonly version?: string };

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

  /** @param census For a rollback, a census of all nodes, whatever its `to`. */
  async draft(change: Change, census: Census): Promise<Draft> {
    const { resource } = change;
    const order = signingOrder(this.#host, this.#store, resource, census.postdated);
    if (!hasVersion(change)) return order;
    const subject =
      change.type === 'rollback'
        ? await this.#rollbackSubject(change, census)
        : await this.#updateSubject(change);
    const migrated = census.migrated.length > 0 ? census.migrated.slice(-migratedLimit) : undefined;
    const before = await this.#before({ ...subject, resource, type: change.type }, census);
    const previous = before?.[0] && (await this.#knownOriginal(resource, before[0]));
    const evidence = { ...subject.evidence, previous };
    const startedMs = this.#store.startedMs(resource);
    const stop = await this.describeStop(resource);
    return { ...order, subject: { ...subject, before, migrated, startedMs, stop, evidence } };
  }

  /**
   * Resolves a rollback against the desired state.
   *
   * @param census A census of all nodes, whatever the rollback's `to`.
   * @throws {RollbackRefusedError} With the rollbacks to choose from.
   */
  async rollback(request: RollbackRequest, census: Census): Promise<Rollback> {
    const { resource } = request;
    const { decision, fleet } = await this.#decideRollback(request, census);
    if (fleet.specs.length === 0) throw this.#store.noVersionError(resource);
    if (decision.type === 'rollback') return decision;
    const choices = rollbackChoices(fleet);
    throw new RollbackRefusedError({ status: 'refused', reason: decision.reason, choices });
  }

  /** Whether the desired state has changed since this spec was drafted. */
  async isOutdated(spec: RolloutSpec, census: Census): Promise<boolean> {
    const newest = this.#store.allOf(spec.resource).at(-1);
    if (newest !== undefined && compare(newest, spec) >= 0) return true;
    const stop = this.#store.stopOf(spec.resource);
    if (stop !== undefined && !endsStop(spec, stop)) return true;
    if (!hasVersion(spec)) return false;
    const startedMs = Math.min(this.#store.startedMs(spec.resource) ?? 0, spec.atMs - 1);
    if ((spec.startedMs ?? 0) < startedMs) return true;
    if (!isDeepStrictEqual(spec.before, await this.#before(spec, census))) return true;
    if (spec.type !== 'rollback') return false;
    const { decision } = await this.#decideRollback(spec, census);
    return decision.type === 'refusal' || !isDeepStrictEqual(decision.content, spec.content);
  }

  /** Returns the other versions that a spec's targets should have until it is committed. */
  replacedBy(spec: RolloutSpec, census: Census): string[] {
    if (!hasVersion(spec)) return [];
    const versions = this.#targets(census).flatMap((member) => {
      const desired = this.#store.desiredFor(member, spec.resource);
      return desired === undefined || isSame(desired, spec) ? [] : desired.version;
    });
    return [...new Set(versions)];
  }

  /**
   * Says who has stopped a resource and when, if it is stopped.
   *
   * @param reported The stops that its targets have, whose signers this node may not trust.
   */
  async describeStop(
    resource: string,
    reported: readonly ServiceStop[] = [],
  ): Promise<ServiceStop | undefined> {
    const stop = this.#store.stopOf(resource);
    if (stop !== undefined) return this.#verifier.describeStop(stop);
    return reported.find((each) => this.#store.unendedStop(resource, each));
  }

  async #updateSubject(change: Extract<Change, { type: 'update' }>) {
    const { resource, version, content, to, isKept } = change;
    const original = isKept ? await this.#original(resource, change) : undefined;
    return { version, content, to, evidence: { original } };
  }

  async #rollbackSubject(change: Extract<Change, { type: 'rollback' }>, census: Census) {
    const { resource, version } = change;
    const { content, undoes, keepers } = await this.rollback(change, census);
    const original = await this.#original(resource, { version, content });
    const evidence = { original, undoes: undoes?.envelope.spec };
    return {
      version,
      content,
      to: (undoes ?? change).to,
      keepers: keepers && sampleOf(keepers),
      evidence,
    };
  }

  async #decideRollback({ resource, version, to }: RollbackRequest, census: Census) {
    const members = this.#targets(census);
    const fleet: Fleet = {
      specs: await placeSpecs(this.#store.of(resource), members),
      nodes: members.map(({ name }) => name).sort(),
    };
    const selected = await selectedNames(to, members);
    const decision = decideRollback({ version, to, selected }, fleet);
    if (decision.type === 'rollback' || version === undefined) return { fleet, decision };
    // Going back one version must not wait for any member, so they are asked only now.
    const kept = await this.#keptReleases(resource, version);
    return { fleet, decision: decideRollback({ version, to, selected, kept }, fleet) };
  }

  async #keptReleases(resource: string, version: string): Promise<Map<string, Version>> {
    const { replies } = await askAll(this.#host, 'find', { resource, version }, { tries: 2 });
    return new Map(
      [...replies].flatMap(([node, { content }]) =>
        content ? [[node, { version, content }]] : [],
      ),
    );
  }

  async #before(
    intent: Assignment & Pick<VersionSpec, 'type' | 'resource'>,
    census: Census,
  ): Promise<VersionSpec['before']> {
    const members = this.#targets(census);
    const specs = await placeSpecs(this.#store.of(intent.resource), members);
    return assignmentsBefore(intent, [...(await selectedNames(intent.to, members))], specs);
  }

  /** Nodes that are down count too, because they will catch up. */
  #targets({ nodes, unknown }: Census): Member[] {
    const names = nodes.flatMap(({ name, role }) => (role === 'bystander' ? [] : name));
    return [...names, ...unknown].flatMap((name) => this.#host.member(name) ?? []);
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

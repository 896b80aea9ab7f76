import { createMutex, serviceKey } from '@tserf/agent/experimental';
import { migratedIn } from '../desired-state/migrations.js';
import { postdatedSpecs } from '../desired-state/signing-order.js';
import { orTimeout } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { resourceKey } from '../leases/keys.js';
import { has, installedOf } from '../node-plan/facts.js';
import { authorize, rejected } from '../protocol/authorize.js';
import { restartedOwner } from '../protocol/auxiliary.js';
import type { Control } from '../protocol/control.js';
import { specIdOf } from '../protocol/envelope.js';
import { isInEffect, provisionalId } from '../protocol/history.js';
import { clipReason } from '../protocol/limits.js';
import type {
  Acknowledgment,
  GrantType,
  MessageInput,
  MessageReply,
  Rejection,
} from '../protocol/messages.js';
import { migratedLimit, versionKey } from '../protocol/migration.js';
import { readSpec, readVersionSpec } from '../protocol/read-spec.js';
import { hasVersion, isRolledOut, type RolloutSpec, type Spec } from '../protocol/spec.js';
import { recordIfAbandoned } from './abandoned-rollout.js';
import type { Executor } from './executor.js';
import type { NodeParts } from './executors.js';

/**
 * How long the reply to `admit` may wait for a verification to finish, or for other plugins to
 * report their prerequisites.
 */
const verifyWaitMs = 1_000;

const unknownRollout = rejected('unknown-rollout', 'this node has not admitted the rollout');

/**
 * Handles this node's part in a rollout, as directed by the coordinator. Every message is
 * untrusted; see `authorize`.
 */
export class Target {
  readonly #parts: NodeParts;
  /**
   * Serializes admissions. A retry must not overtake the first attempt, which consumes the
   * operator's signature.
   */
  readonly #serialize = createMutex();

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  inspect(message: MessageInput<'inspect'>): MessageReply<'inspect'> {
    const { resource: name } = message;
    const { host, store, executors } = this.#parts;
    const resource = host.resource(name);
    if (resource === undefined)
      return { status: 'not-a-target', reason: clipReason(host.whyMissing(name)) };
    const service = this.#interruptedService(message);
    const facts = executors.find(name)?.facts;
    const isExpected = store.desiredFor(host.self, name) !== undefined || facts?.journal.wasStopped;
    const isInstalled = facts !== undefined && installedOf(facts) !== undefined;
    return {
      status: 'target',
      service,
      digest: store.digest,
      release: isInstalled ? 'installed' : isExpected ? 'expected' : 'none',
      postdated: postdatedSpecs(host, store, name),
      ...this.#migrationsOf(resource, message),
    };
  }

  async admit(message: MessageInput<'admit'>): Promise<MessageReply<'admit'>> {
    const spec = readSpec(message.envelope);
    if (!isRolledOut(spec))
      return (
        (spec && this.#parts.verifier.unsupported(spec)) ??
        rejected('malformed', 'the spec is malformed')
      );
    const resource = this.#parts.host.resource(spec.resource);
    if (resource === undefined)
      return rejected('not-a-target', this.#parts.host.whyMissing(spec.resource));
    const rejection = await this.#serialize(() => this.#accept(spec, message));
    if (rejection !== undefined) return rejection;
    const executor = this.#parts.executors.open(spec.resource);
    const { stateProblem, journal } = executor.facts;
    if (stateProblem !== undefined) return rejected('refused', stateProblem);
    const version = executor.versionFor(spec);
    if (version === undefined && spec.type === 'start' && journal.wasStopped)
      return rejected('not-a-target', forgottenText(this.#parts.host.kind.command));
    if (version === undefined) return { status: 'admitted', holds: 'nothing' };
    const refusal =
      (await executor.rejection(version, spec)) ??
      (await this.#parts.executors.rejection(resource, version));
    if (refusal !== undefined) return refusal;
    if (spec.type === 'restart')
      return { status: 'admitted', holds: 'other', impact: await executor.steps.impactOf(spec) };

    // Reject the spec if a prerequisite is missing. The node cannot fetch the prerequisite while
    // this rollout holds its lease, so it sits out the rollout and reconciles afterward.
    const asked = executor.condition.missingPrerequisite(spec).then((missing) => ({ missing }));
    const prerequisite = await orTimeout(this.#parts.host, verifyWaitMs, asked);
    if (prerequisite === undefined) return { status: 'verifying' };
    if (prerequisite.missing !== undefined) return rejected('not-ready', prerequisite.missing);

    if (message.verifies && has(executor.facts, version) && executor.integrity.isVerifiable) {
      const verified = executor.integrity.verify(spec.id).then(() => true);
      if (!(await orTimeout(this.#parts.host, verifyWaitMs, verified)))
        return { status: 'verifying' };
    }
    const [damage, impact] = await Promise.all([
      has(executor.facts, version) ? executor.condition.damage() : undefined,
      executor.steps.impactOf(spec),
    ]);
    // Don't report the version as installed while a change is running, since that change may be
    // switching to another version.
    if (!has(executor.facts, version) || executor.isChanging)
      return { status: 'admitted', holds: 'other', impact };
    if (damage === undefined) return { status: 'admitted', holds: 'intact', impact };
    return { status: 'admitted', holds: 'damaged', damage: clipReason(damage), impact };
  }

  async step(message: MessageInput<'step'>): Promise<MessageReply<'step'>> {
    const spec = this.#executorOf(message)?.admission?.spec;
    if (spec === undefined) return unknownRollout;
    const verdict = await this.#parts.verifier.actionRejection(spec);
    // Nothing is awaited from here on, so the state cannot change between authorizing the step and
    // starting it.
    const executor = this.#executorOf(message);
    if (executor === undefined) return unknownRollout;
    const rejection =
      this.#authorize(message.step, spec, message, verdict) ?? this.#unleasedService(spec, message);
    return rejection ?? { status: executor.steps.start(spec, message) };
  }

  async halt(message: MessageInput<'halt'>): Promise<Acknowledgment> {
    const executor = this.#executorOf(message);
    const spec = executor?.admission?.spec;
    if (executor === undefined || spec === undefined) return unknownRollout;
    // Like an undo, this is allowed even if the operator's key has since been revoked.
    const rejection = this.#authorize(message.type, spec, message, undefined);
    if (rejection !== undefined) return rejection;
    await executor.steps.halt(message.type);
    return { status: 'ok' };
  }

  async poll(message: MessageInput<'poll'>): Promise<MessageReply<'poll'>> {
    const executor = this.#parts.executors.find(message.resource);
    return executor?.steps.poll(message.rollout, message.step) ?? { status: 'not-started' };
  }

  async check(message: MessageInput<'check'>): Promise<MessageReply<'check'>> {
    const admission = this.#executorOf(message)?.admission;
    if (admission === undefined || admission.isFinished)
      return { status: 'failed', reason: 'it no longer takes part in the rollout' };
    const { spec, check } = admission;
    return check.run(restartedOwner(this.#parts.host.kind, spec) ?? spec.resource, message.service);
  }

  async commit({ envelope, entry }: MessageInput<'commit'>): Promise<Acknowledgment> {
    const { store, history } = this.#parts;
    this.#parts.executors.noteAnnounced(readSpec(envelope));
    const [reply = unknownRollout] = await store.learn([envelope]);
    this.#parts.executors.tidyUp();
    const id = specIdOf(envelope.spec);
    const isStored = store.all.some((spec) => spec.id === id);
    const isAboutSpec = entry?.id === id || entry?.id === provisionalId(id);
    const isPlausible = isInEffect(entry?.result) || entry?.result === 'unknown';
    if (isStored && isAboutSpec && isPlausible) await history.add(entry);
    return reply;
  }

  async migrated({ envelope, proof }: MessageInput<'migrated'>): Promise<Acknowledgment> {
    const { store, verifier } = this.#parts;
    const spec = readVersionSpec(envelope);
    if (spec === undefined) return rejected('malformed', 'the spec is malformed');
    const verdict = await verifier.rejection(spec);
    const rejection = authorize({ type: 'migrated', proof }, { spec, verdict });
    if (rejection !== undefined) return rejection;
    await store.migrations.add(spec);
    return { status: 'ok' };
  }

  async abort(message: MessageInput<'abort'>): Promise<Acknowledgment> {
    const executor = this.#executorOf(message);
    const spec = executor?.admission?.spec;
    if (executor === undefined || spec === undefined) return unknownRollout;
    const rejection = authorize({ type: 'abort', proof: message.proof }, { spec });
    if (rejection !== undefined) return rejection;
    await executor.steps.finish();
    this.#parts.executors.tidyUp();
    if (message.entry.id === spec.id) await this.#parts.history.add(message.entry);
    return { status: 'ok' };
  }

  /**
   * Executes an operator's verified `unlock`. Resolves to whether the rollout held this node's
   * lease.
   */
  async unlock(control: Control): Promise<boolean> {
    const { host } = this.#parts;
    const wasLeased = host.leases.revoke(control.rollout, resourceKey(host, control.resource));
    const executor = this.#executorOf(control);
    // Without leases, there is no telling whether the service can spare this node.
    await Promise.all([
      executor && recordIfAbandoned(this.#parts, executor.facts),
      executor?.steps.halt('halt-unless-serving'),
      executor?.steps.finish(),
    ]);
    return wasLeased;
  }

  #interruptedService(spec: RolloutSpec | MessageInput<'inspect'>): string | undefined {
    const { host } = this.#parts;
    return host.resource(restartedOwner(host.kind, spec) ?? spec.resource)?.service;
  }

  #migrationsOf(resource: ManagedResource, message: MessageInput<'inspect'>) {
    const { resource: name, versionKey: asked, content = {} } = message;
    const { store, executors } = this.#parts;
    const executor = executors.find(name);
    const { migrated, last } = store.migrations.of(name);
    const listed = new Set(migratedIn(store.of(name)));
    const known = executor?.actual ? [...migrated, versionKey(executor.actual)] : migrated;
    const keys =
      asked === undefined
        ? known.filter((key) => !listed.has(key)).slice(-migratedLimit)
        : [asked].filter((key) => listed.has(key) || known.includes(key));
    const state = last?.hasExited === false ? 'interrupted' : 'idle';
    const migrate = resource.hasMigration?.(content) === false ? undefined : resource.migrate;
    return {
      migration: executor?.facts.task?.type === 'migrate' ? 'running' : migrate && state,
      migrated: keys.length > 0 ? keys : undefined,
    } as const;
  }

  /**
   * Returns a rejection if a reload has moved the resource to a different service, because the
   * coordinator is not tracking that service's availability.
   */
  #unleasedService(spec: RolloutSpec, message: MessageInput<'step'>): Rejection | undefined {
    const { resource: name, step, fencingToken } = message;
    const { host } = this.#parts;
    if (step !== 'apply') return undefined;
    const service = this.#interruptedService(spec);
    if (service === undefined || host.leases.holderOfToken(fencingToken, serviceKey(service)))
      return undefined;
    return rejected(
      'not-ready',
      `${name} now belongs to the service ${service}: repeat the command`,
    );
  }

  async #accept(spec: RolloutSpec, grant: Grant): Promise<Rejection | undefined> {
    const { verifier, store, executors } = this.#parts;
    const verdict = await verifier.actionRejection(spec);
    const rejection = this.#authorize('admit', spec, grant, verdict);
    if (rejection !== undefined) {
      if (rejection === verdict) await verifier.record(spec, 'refused', rejection.message);
      return rejection;
    }
    if (executors.find(spec.resource)?.admission?.spec.id === spec.id) return undefined;
    const refusal = await verifier.accept(spec);
    if (refusal !== undefined) return refusal;
    const executor = executors.open(spec.resource);
    await Promise.all([
      recordIfAbandoned(this.#parts, executor.facts),
      executor.steps.admit(spec),
      executor.condition.observe(),
      hasVersion(spec) && store.originals.add(spec),
    ]);
    return undefined;
  }

  #authorize(
    type: GrantType,
    spec: Spec,
    { fencingToken, proof, mustOverlap }: Grant,
    verdict: Rejection | undefined,
  ): Rejection | undefined {
    const { host, store } = this.#parts;
    const holder = host.leases.holderOfToken(fencingToken, resourceKey(host, spec.resource));
    const admission = this.#executorOf({ resource: spec.resource, rollout: spec.id })?.admission;
    return authorize(
      { type, node: host.self.name, fencingToken, proof, mustOverlap },
      {
        spec,
        verdict,
        isLeased: holder?.id === spec.id,
        isFinished: admission?.isFinished ?? false,
        latest: store.latestFor(host.self, spec.resource),
      },
    );
  }

  /**
   * Returns the resource's executor, but only if the given rollout is the last one that this node
   * admitted for the resource.
   */
  #executorOf(name: { readonly resource: string; readonly rollout: string }): Executor | undefined {
    const executor = this.#parts.executors.find(name.resource);
    return executor?.admission?.spec.id === name.rollout ? executor : undefined;
  }
}

function forgottenText(command: string): string {
  return `it stays stopped, because its version was forgotten: roll one out with "tserf ${command}"`;
}

type Grant = Pick<MessageInput<'step'>, 'fencingToken' | 'proof' | 'mustOverlap'>;

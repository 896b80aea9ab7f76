// The client side of docs/internals/protocol/rollouts.md, shared by the CLI, the dashboard and the
// simulation.

import { randomBytes } from 'node:crypto';
import {
  formatGoDuration,
  type LeaseHolder,
  pause,
  type ServiceStop,
} from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { commandJson, commandLifetimeMs, splitSignedText } from '@tserf/signing';
import type { ControlVerb } from '../protocol/control.js';
import type { DryRun } from '../protocol/dry-run.js';
import { type Signed, specIdOf } from '../protocol/envelope.js';
import { envelopeLimitBytes, jsonBytes } from '../protocol/limits.js';
import type { Plan } from '../protocol/plan.js';
import type { Change, Draft, EngineRequests, VersionDraft } from '../protocol/requests.js';
import { type RollbackProposal, RollbackRefusedError } from '../protocol/rollback.js';
import { RolloutKey } from '../protocol/rollout-key.js';
import { type DryRunFields, isForAll, type SpecFields } from '../protocol/spec.js';
import type { RolloutRef } from '../protocol/status.js';
import type { ExpectedStops } from '../protocol/stop.js';

/**
 * How often a queued command polls for its turn. Its queue entry expires if it doesn't poll for 15
 * seconds.
 */
const turnMs = 1_000;

/**
 * Maximum number of times that a spec is re-signed because another rollout succeeded in the
 * meantime.
 */
const redraftsLimit = 5;

/** The clock and randomness that an operator uses. The simulation substitutes its own. */
export interface OperatorEnvironment {
  /** Milliseconds since the epoch. */
  clockMs(): number;
  pause(ms: number): Promise<void>;
  randomBytes(count: number): Buffer;
}

/** Options for creating an {@link Operator}. */
export interface OperatorOptions {
  /** The functions for sending requests to the coordinating agent. See `requestsOf`. */
  readonly requests: EngineRequests;
  /** Who is issuing the commands, such as `ada@laptop`. */
  readonly by: string;
  /**
   * Adds the action and the other common fields to a command, signs it, and resolves to the signed
   * text. If omitted, commands are sent unsigned.
   */
  readonly sign?: ((fields: CommandFields) => Promise<string>) | undefined;
  readonly environment?: OperatorEnvironment;
}

/** The fields of a command before it is signed. */
export type CommandFields = Pick<SpecFields, 'resource' | 'to' | 'atMs'> &
  Readonly<Record<string, unknown>>;

/** Options for {@link Operator.submit}. */
export interface SubmitOptions {
  /**
   * Whether to queue behind other rollouts of the same service. Otherwise, `submit` rejects with a
   * `TserfError` with the code `BUSY`.
   */
  readonly waits: boolean;
  /** Called about once a second while another rollout is ahead. */
  onWait?(behind: LeaseHolder): void;
  /**
   * Returns the change to sign, for a change that builds on the current version. It is called when
   * the command's turn has come, and again if another rollout then commits first.
   */
  readonly rebase?: (() => Promise<Change>) | undefined;
  /** Called with the agent's draft of the spec each time the spec is about to be signed. */
  onDraft?(draft: Draft): void;
  /**
   * Called if this spec has to wait because the previous one was signed on a machine whose clock is
   * ahead.
   */
  onClockSkew?(explanation: string): void;
}

type DeclareOptions = Pick<SubmitOptions, 'onClockSkew'> & { readonly expected?: ExpectedStops };

/** Thrown before signing a restart if no live target runs a version. */
export class NoReleaseError extends TserfError {
  override readonly name = 'NoReleaseError';

  constructor(resource: string) {
    super(
      'NOT_FOUND',
      `no live target has a release of ${resource}, so there is nothing to restart`,
    );
  }
}

/** Thrown before signing a change to a resource that is stopped, unless the change starts it. */
export class StoppedError extends TserfError {
  override readonly name = 'StoppedError';
  readonly stop: ServiceStop;

  constructor(resource: string, stop: ServiceStop) {
    super('CONFLICT', `${resource} is stopped`);
    this.stop = stop;
  }
}

const realEnvironment: OperatorEnvironment = { clockMs: () => Date.now(), pause, randomBytes };

/**
 * Issues commands on behalf of one operator. It signs only what that operator asked for, so the
 * agent cannot alter a command.
 */
export class Operator {
  readonly #options: OperatorOptions;
  readonly #environment: OperatorEnvironment;

  constructor(options: OperatorOptions) {
    this.#options = options;
    this.#environment = options.environment ?? realEnvironment;
  }

  /**
   * Waits for its turn, signs a spec and starts the rollout. If the same update or rollback is
   * already running, attaches to that rollout instead.
   *
   * @throws {TserfError} `BUSY` if another rollout is ahead and `waits` is false.
   * @throws {NoReleaseError} If there is nothing to restart.
   * @throws {StoppedError} If the resource is stopped, and the change doesn't start it.
   * @throws {Error} If the agent refuses the change, in which case nothing has changed.
   */
  async submit(
    change: Change,
    plan: Plan,
    options: SubmitOptions,
  ): Promise<RolloutRef & { readonly isAttached: boolean }> {
    const { requests, by } = this.#options;
    const ticket = options.waits ? this.#environment.randomBytes(12).toString('hex') : undefined;
    for (let redrafts = 0; redrafts < redraftsLimit;) {
      const turn = await requests.turn({ change, by, ticket });
      if (turn.status === 'no-release') throw new NoReleaseError(change.resource);
      if (turn.status === 'stopped') throw new StoppedError(change.resource, turn.stop);
      if (turn.status === 'refused') throw new RollbackRefusedError(turn);
      const reply =
        turn.status === 'ready'
          ? await requests.start({
              ...(await this.#seal(change, turn.draft, plan, options)),
              ticket,
            })
          : turn;
      if (reply.status === 'outdated') redrafts += 1;
      else if (reply.status === 'waiting') {
        if (!options.waits) throw busyError(reply.behind);
        options.onWait?.(reply.behind);
        await this.#environment.pause(turnMs);
      } else {
        const { rollout, coordinator } = reply;
        return { rollout, coordinator, isAttached: reply.status === 'running' };
      }
    }
    throw new TserfError('CONFLICT', `${change.resource} keeps changing: run the command again`);
  }

  /**
   * Asks which version a rollback would restore. Show the result to the user before submitting it.
   *
   * @throws {RollbackRefusedError} If there isn't exactly one such version.
   */
  async proposeRollback(resource: string, to: SpecFields['to']): Promise<RollbackProposal> {
    const reply = await this.#options.requests.proposeRollback({ resource, to });
    if ('reason' in reply) throw new RollbackRefusedError(reply);
    return reply;
  }

  /**
   * Previews what an update would change. It requires the same role as the update, but its
   * signature cannot be used to start a rollout.
   */
  async dryRun(change: Extract<Change, { type: 'update' }>, plan: Plan): Promise<DryRun> {
    const { requests, by } = this.#options;
    const { resource, version, content, to } = change;
    const key = this.#newKey();
    const fields: DryRunFields = {
      type: 'dry-run',
      resource,
      version,
      content,
      to,
      by,
      plan,
      migrateOn: change.migrateOn,
      atMs: Math.floor(this.#environment.clockMs()),
      rolloutKey: key.publicKey,
    };
    const envelope = { spec: await this.#sign(fields) };
    return requests.dryRun({ envelope, privateKey: key.privateKey });
  }

  /**
   * Sends `promote`, `cancel` or `unlock` for a rollout. Rejects if no member applied the command.
   */
  async control(verb: ControlVerb, resource: string, { rollout, coordinator }: RolloutRef) {
    const { requests, by } = this.#options;
    const atMs = this.#environment.clockMs();
    const command = await this.#sign({ verb, resource, rollout, by, to: {}, atMs });
    return requests.control({ command, coordinator });
  }

  /**
   * Stops managing a resource. Nodes keep their installed version. Rejects if the resource was
   * never managed, unless `mayBeUnknown` is set.
   */
  async forget(
    resource: string,
    {
      mayBeUnknown = false,
      ...options
    }: Pick<SubmitOptions, 'onClockSkew'> & { readonly mayBeUnknown?: boolean } = {},
  ): Promise<void> {
    const draft = await this.#options.requests.managed({ resource, mayBeUnknown });
    if (draft !== null) await this.#declare('forget', resource, draft, options);
  }

  /**
   * Makes it the desired state that a resource is stopped on all nodes. The request `stopOutcome`
   * waits until it is. Rejects if the resource is not managed.
   */
  async stop(resource: string, options: DeclareOptions = {}): Promise<void> {
    const draft = await this.#options.requests.managed({ resource });
    if (draft === null)
      throw new TserfError('NOT_FOUND', `${resource} was removed or forgotten: roll it out first`);
    await this.#declare('stop', resource, draft, options);
  }

  /** Signs and commits a spec that needs no rollout. */
  async #declare(
    type: 'stop' | 'forget',
    resource: string,
    order: Draft,
    options: DeclareOptions,
  ): Promise<void> {
    const key = this.#newKey();
    const spec = await this.#sign({
      type,
      resource,
      to: {},
      by: this.#options.by,
      atMs: await this.#timeFrom(order.earliestMs, options),
      overrides: order.overrides,
      rolloutKey: key.publicKey,
    } satisfies SpecFields);
    const commit = key.prove(specIdOf(spec), { type: 'commit' });
    await this.#options.requests.declare({
      envelope: { spec, commit },
      expected: options.expected,
    });
  }

  async #seal(queued: Change, draft: Draft, plan: Plan, options: SubmitOptions) {
    const change = (await options.rebase?.()) ?? queued;
    options.onDraft?.(draft);
    const key = this.#newKey();
    const atMs = await this.#timeFrom(draft.earliestMs, options);
    const fields: SpecFields = {
      resource: change.resource,
      ...subjectOf(change, draft.subject, atMs),
      by: this.#options.by,
      plan,
      atMs,
      overrides: draft.overrides,
      rolloutKey: key.publicKey,
    };
    const whole = { ...draft.subject?.evidence, spec: await this.#sign(fields) };
    // Leave room for the commit, which is added later. If the envelope would be too large, omit the
    // previous spec. A later rollback can still fetch that spec from the members that applied it.
    const isTooLarge = jsonBytes({ ...whole, commit: ' '.repeat(100) }) > envelopeLimitBytes;
    const envelope = isTooLarge ? { ...whole, previous: undefined } : whole;
    return { envelope, privateKey: key.privateKey };
  }

  async #sign(fields: CommandFields): Promise<Signed> {
    const { sign } = this.#options;
    if (sign === undefined) return { command: commandJson(fields) };
    const { json, signature } = splitSignedText(await sign(fields));
    return { command: json, signature: signature.toString('base64') };
  }

  /**
   * Returns a timestamp no earlier than `earliestMs`, waiting if the previous signer's clock was
   * ahead. Signing a future time instead would let the agent withhold this spec and later use it to
   * override newer ones.
   */
  async #timeFrom(
    earliestMs: number,
    options: Pick<SubmitOptions, 'onClockSkew'>,
  ): Promise<number> {
    const environment = this.#environment;
    const aheadMs = earliestMs - environment.clockMs();
    if (this.#options.sign === undefined)
      return Math.max(earliestMs, Math.floor(environment.clockMs()));
    const ahead = formatGoDuration(Math.ceil(aheadMs / 1_000) * 1_000);
    const problem = `the latest spec is dated ${ahead} in the future (check the clocks of this machine and of the signer)`;
    // The agent would have listed the spec in `overrides` if its clock agreed with this one.
    if (aheadMs > commandLifetimeMs)
      throw new TserfError(
        'MISCONFIGURED',
        `the latest spec is dated ${ahead} in the future by this machine's clock, but not by the agent's: correct the wrong one (on Linux, "timedatectl set-ntp true"), and repeat the command`,
      );
    if (aheadMs > 1_000) options.onClockSkew?.(problem);
    while (environment.clockMs() < earliestMs)
      await environment.pause(earliestMs - environment.clockMs());
    return Math.floor(environment.clockMs());
  }

  #newKey(): RolloutKey {
    return new RolloutKey(this.#environment.randomBytes(32).toString('base64url'));
  }
}

/** Returns the spec fields that describe the change and its targets. */
function subjectOf(change: Change, draft: VersionDraft | undefined, atMs: number) {
  if (change.type === 'restart') return { type: change.type, to: change.to };
  if (change.type === 'start') return { type: change.type, to: {} };
  if (draft === undefined)
    throw new TserfError(
      'INVALID',
      'the agent sent an incomplete draft: if it runs an older tserf, use the command of that version',
    );
  // A start that was postdated must not end the stops that are yet to come.
  const startedMs = change.starts ? atMs : draft.startedMs && Math.min(draft.startedMs, atMs - 1);
  const history = { before: draft.before, migrated: draft.migrated, startedMs };
  if (change.type === 'update') {
    const { type, version, content, to, restartsOwner, migrateOn, ignoresCache } = change;
    const manner = { migrateOn, ignoresCache, restartsOwner, isKept: change.isKept || undefined };
    return { type, version, content, to, ...history, ...manner };
  }
  // A rollback takes its content from the agent, and its targets unless the operator named them.
  // Nodes accept these only if the envelope contains evidence for them.
  const { version, content } = draft;
  if (version !== change.version)
    throw new TserfError('CONFLICT', `the agent proposed ${version} instead of ${change.version}`);
  const targets = isForAll(change) ? { to: draft.to, inheritsTargets: true } : { to: change.to };
  return { type: change.type, version, content, ...targets, ...history };
}

function busyError({ description, coordinator }: LeaseHolder): TserfError {
  return new TserfError(
    'BUSY',
    `${description} is ahead in the queue, coordinated by ${coordinator}`,
  );
}

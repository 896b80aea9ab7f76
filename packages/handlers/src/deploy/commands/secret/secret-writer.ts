import {
  type AgentContext,
  CommandError,
  type FlagTable,
  type RpcClient,
  type SignerContext,
} from '@tserf/command';
import {
  FileSet,
  resultText,
  Submitter,
  sha256Of,
  type Update,
  watchRollout,
} from '@tserf/rollout/commands';
import { type Progress, type RolloutRef, rollbackPlan } from '@tserf/rollout/protocol';
import { encryptSecret } from '../../../shared/secrets/encryption.js';
import { kind } from '../../protocol.js';
import {
  encryptedLimitBytes,
  resourceOf,
  secretAction,
  unsetVersion,
} from '../../secrets/names.js';

/** A command's connection to an agent, for one app. */
export interface Session<Flags extends FlagTable = Record<never, never>> {
  readonly context: AgentContext<Flags> & SignerContext;
  readonly client: RpcClient;
  readonly app: string;
}

/** Storing a secret causes no downtime, so all nodes do it in one batch. */
const pace = { plan: { canary: 0, batch: '100%', maxFailures: 0 }, waits: true };

/**
 * Changes one of an app's secrets, or the app's grant, on all of the app's nodes without restarting
 * anything. Each method throws a `CommandError` on failure.
 */
export class SecretWriter {
  readonly name: string;
  readonly #resource: string;
  readonly #session: Session;
  readonly #submitter: Submitter;

  /** @throws {CommandError} If none of the user's keys has the required role. */
  static async open(session: Session, name: string): Promise<SecretWriter> {
    const { context, client, app } = session;
    const submitter = await Submitter.open({
      context,
      client,
      kind,
      resource: resourceOf(app, name),
      otherActions: [secretAction],
      checksRole: true,
    });
    if (submitter.signedAction !== secretAction)
      throw new CommandError('secrets require signed commands (see "tserf init")');
    return new SecretWriter(session, name, submitter);
  }

  private constructor(session: Session, name: string, submitter: Submitter) {
    this.name = name;
    this.#resource = resourceOf(session.app, name);
    this.#session = session;
    this.#submitter = submitter;
  }

  async set(value: Uint8Array, keys: readonly string[]): Promise<Progress> {
    const { bytes, hints } = await encryptSecret(this.#resource, value, keys);
    const limits = { maxEntries: 1, maxBytes: encryptedLimitBytes };
    const files = FileSet.of(new Map([['value.age', bytes]]), limits);
    return this.#update(sha256Of(bytes).slice(0, 8), { files, content: { secretFor: hints } });
  }

  /** Unsets the secret. Nodes keep the data needed for `restore` until `forget` is called. */
  unset(): Promise<Progress> {
    return this.#update(unsetVersion, { content: { isUnset: true } });
  }

  grant(keys: readonly string[]): Promise<Progress> {
    return this.#update('grant', { content: { keys } });
  }

  /** Restores the version from before the last change. */
  async restore(version: string): Promise<Progress> {
    const plan = rollbackPlan(pace.plan.batch);
    return this.#finish(await this.#submitter.rollback(version, { ...pace, plan }));
  }

  /** Tells the nodes to delete all remaining traces of the secret. */
  forget(): Promise<void> {
    return this.#submitter.forget();
  }

  async #update(version: string, update: Update): Promise<Progress> {
    const staged = await this.#submitter.stage(update, { version, to: {} }, { isQuiet: true });
    return this.#finish(await this.#submitter.update(staged, pace));
  }

  async #finish(rollout: RolloutRef): Promise<Progress> {
    const { context, client } = this.#session;
    const options = { client, kind, resource: this.#resource, isQuiet: true };
    const progress = await watchRollout(context, rollout, options);
    if (progress === undefined)
      throw new CommandError(`interrupted, so ${this.name} may or may not have changed`);
    if (progress.end?.result !== 'succeeded') throw new CommandError(resultText(progress));
    return progress;
  }
}

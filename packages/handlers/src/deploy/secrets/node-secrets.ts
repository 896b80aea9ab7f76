import { pause } from '@tserf/agent/experimental';
import type { HandlerContext, StateFile } from '@tserf/agent/plugin';
import {
  manifestOf,
  type Rollouts,
  type StepContext,
  StepError,
  type VersionSpec,
} from '@tserf/rollout';
import { compareSpecs } from '@tserf/rollout/protocol';
import { hasHint } from '../../shared/secrets/encryption.js';
import type { NodeKey } from '../../shared/secrets/node-key.js';
import type { AppSecrets } from '../app/app.js';
import { type FileKeyRequest, isGranted, verdictOn, wrapFileKey } from './grants.js';
import type { ListedSecret } from './manifest.js';
import { grantResourceOf, listNames, secretsResourceOf } from './names.js';
import {
  type ChangeCause,
  type FileKey,
  type OpenedSecrets,
  type StoredSecrets,
  storedSecretsFormat,
  withSecrets,
} from './stored-secrets.js';

/** Long enough for a node to give up on a dead coordinator, and to undo its change. */
const commitWait = { timeoutMs: 90_000, pollMs: 250 };

/** The parts of the plugin that secrets depend on. */
export interface SecretsHost {
  readonly context: Pick<HandlerContext, 'ask' | 'inventory' | 'operators' | 'self' | 'stateFile'>;
  readonly rollouts: Pick<Rollouts, 'desired' | 'files' | 'refresh' | 'requireSpecs' | 'specs'>;
  key(): Promise<NodeKey>;
}

/** The secrets of one app on this node. */
export class NodeSecrets implements AppSecrets {
  readonly app: string;
  readonly host: SecretsHost;
  /** The secrets in the manifest that was fetched last. */
  listing: { readonly specId: string; readonly secrets: readonly ListedSecret[] } | undefined;
  /** The file keys of the version that was prepared last, until a version is stored. */
  preparedKeys: readonly FileKey[] = [];
  #opening: Promise<StateFile<StoredSecrets>> | undefined;

  /** @param app A name from the configuration. */
  constructor(app: string, host: SecretsHost) {
    this.app = app;
    this.host = host;
  }

  /** The committed version. Undefined if there is none, or if the secrets were deleted. */
  get desired(): VersionSpec | undefined {
    return desiredVersion(this.host.rollouts, secretsResourceOf(this.app));
  }

  /** The version that this node has, unless the secrets have been deleted since. */
  async current(): Promise<OpenedSecrets | undefined> {
    const { current } = (await this.#file()).value;
    const latest = this.host.rollouts.desired(secretsResourceOf(this.app));
    if (current === undefined || latest?.type !== 'forget') return current;
    return compareSpecs(latest, current.spec) > 0 ? undefined : current;
  }

  async missing(): Promise<string | undefined> {
    const { desired } = this;
    if (desired === undefined) return undefined;
    const current = await this.current();
    // A newer version also counts, because the node is ahead of the desired state during a rollout.
    if (current !== undefined && compareSpecs(current.spec, desired) >= 0) return undefined;
    return (await this.refusal(desired)) ?? `waiting for the secrets of ${this.app}`;
  }

  async unrecorded(): ReturnType<AppSecrets['unrecorded']> {
    const { context, rollouts } = this.host;
    // Without operators, there are no secrets.
    if (context.operators === undefined || rollouts.desired(secretsResourceOf(this.app)))
      return undefined;
    const { history, current } = (await this.#file()).value;
    if (history === 'has-held-values') return this.#hasLostSpec(current) ? 'spec' : undefined;
    if (history === 'has-prepared-app') return 'values';
    return rollouts.desired(this.app) === undefined ? 'app' : 'secrets';
  }

  async recordNone(): Promise<void> {
    const unrecorded = await this.unrecorded();
    if (unrecorded === 'secrets' || unrecorded === 'app')
      await (await this.#file()).update((stored) =>
        stored.history === 'blank' ? { ...stored, history: 'has-prepared-app' } : stored,
      );
  }

  async awaitCommit({ enter, signal }: StepContext): Promise<void> {
    if (!(await this.#isAhead())) return;
    enter('waiting for an unfinished change of secrets');
    const untilMs = performance.now() + commitWait.timeoutMs;
    while (await this.#isAhead()) {
      if (performance.now() > untilMs)
        throw new StepError(
          `this node has secrets that were never committed (see "tserf secret list ${this.app}")`,
        );
      await pause(commitWait.pollMs, signal);
      signal.throwIfAborted();
    }
  }

  async values(): Promise<Readonly<Record<string, string>>> {
    return (await this.current())?.values ?? {};
  }

  async committed(): Promise<OpenedSecrets | undefined> {
    const { desired } = this;
    if (desired === undefined) return undefined;
    const { current, replaced } = (await this.#file()).value;
    return [current, replaced].find(
      (each) => each !== undefined && each.manifest === manifestOf(desired),
    );
  }

  /** Whether this node still stores values that have been deleted with `forget`. */
  async areForgotten(): Promise<boolean> {
    return (await this.#file()).value.current !== undefined && (await this.current()) === undefined;
  }

  async areDue(): Promise<boolean> {
    if (await this.areForgotten()) return false;
    const isCommitted = (await this.current())?.manifest === manifestOf(this.desired);
    return isCommitted && (await this.#file()).value.restartsApp;
  }

  /** Replaces all values. After a reconciliation, the app restarts as soon as that is safe. */
  async store(next: OpenedSecrets | undefined, cause: ChangeCause): Promise<void> {
    const committed = await this.committed();
    const replaced = committed?.manifest === next?.manifest ? undefined : committed;
    const file = await this.#file();
    await file.update((stored) => ({ ...withSecrets(stored, next, cause), replaced }));
    this.preparedKeys = [];
    if (cause === 'reconciliation') this.host.rollouts.refresh();
  }

  /** Erases the values that a rollout has replaced, once they are no longer the committed ones. */
  async eraseReplaced(): Promise<void> {
    const file = await this.#file();
    const { replaced } = file.value;
    if (replaced !== undefined && replaced.manifest !== manifestOf(this.desired))
      await file.update((stored) => ({ ...stored, replaced: undefined }));
  }

  /** Returns why this node cannot take a spec, as far as the `listing` tells. */
  async refusal({ id }: VersionSpec): Promise<string | undefined> {
    return this.listing?.specId === id ? this.refusalOf(this.listing.secrets) : undefined;
  }

  /** Returns why this node does not trust, or cannot decrypt, the values that are new to it. */
  async refusalOf(secrets: readonly ListedSecret[]): Promise<string | undefined> {
    const { publicKey } = await this.host.key();
    const unreadable: string[] = [];
    for (const secret of secrets) {
      const { name, origin, secretFor } = secret;
      if ((await this.knownKey(secret)) !== undefined) continue;
      const { refusal } = await verdictOn(this.host.context, origin);
      if (refusal !== undefined) return `the secret ${name} must be set again: ${refusal}`;
      if (!hasHint(secretFor, publicKey) && !(await this.#isGranted(origin, publicKey)))
        unreadable.push(name);
    }
    if (unreadable.length === 0) return undefined;
    return `this node cannot read ${listNames(unreadable)}: run "tserf secret grant ${this.app}"`;
  }

  /** Returns the key of a file that this node has already verified and decrypted. */
  async knownKey({ name, digest }: ListedSecret): Promise<FileKey | undefined> {
    const { current, previous } = (await this.#file()).value;
    const keys = [...(current?.keys ?? []), ...(previous?.keys ?? []), ...this.preparedKeys];
    return keys.find((key) => key.name === name && key.digest === digest);
  }

  /**
   * Responds to another member's request for a file key. Only the file keys of committed values are
   * shared, and only if a grant covers the requester's public key.
   */
  async shareFileKey(request: FileKeyRequest): Promise<string | null> {
    const { current, previous } = (await this.#file()).value;
    const committed = [current, previous].find(
      (each) => each?.manifest === manifestOf(this.desired),
    );
    const key = committed?.keys.find(({ digest }) => digest === request.digest);
    if (key === undefined || !(await this.#isGranted(key, request.key))) return null;
    return wrapFileKey(request, Buffer.from(key.fileKey, 'base64'));
  }

  /** Call this if no spec is committed. The first values have none until their rollout has ended. */
  #hasLostSpec(current: OpenedSecrets | undefined): boolean {
    if (current === undefined || Object.keys(current.values).length === 0) return false;
    const specs = this.host.rollouts.specs();
    return !specs.some(({ id, envelope }) => id === current.spec.id && !envelope.commit);
  }

  async #isAhead(): Promise<boolean> {
    const current = await this.current();
    const { desired } = this;
    return (
      current !== undefined && desired !== undefined && compareSpecs(current.spec, desired) > 0
    );
  }

  #isGranted(secret: Pick<VersionSpec, 'atMs'>, key: string): Promise<boolean> {
    const grant = desiredVersion(this.host.rollouts, grantResourceOf(this.app));
    return isGranted(this.host.context, { grant, secret, key });
  }

  #file(): Promise<StateFile<StoredSecrets>> {
    this.#opening ??= this.host.context.stateFile(`secrets-${this.app}.json`, storedSecretsFormat);
    return this.#opening;
  }
}

function desiredVersion(
  rollouts: SecretsHost['rollouts'],
  resource: string,
): VersionSpec | undefined {
  const spec = rollouts.desired(resource);
  return spec?.type === 'forget' ? undefined : spec;
}

import { withSignal } from '@tserf/agent/experimental';
import {
  type AcceptedSpec,
  ContentUnavailableError,
  type FetchOptions,
  isKept,
  type Resource,
  type StepContext,
  StepError,
} from '@tserf/rollout';
import { decryptSecret, unwrapFileKey } from '../../shared/secrets/encryption.js';
import { fetchFileKey } from './grants.js';
import { type EncryptedSecret, fetchSecretFiles, fetchTimeoutMs, readSecrets } from './manifest.js';
import { listNames, totalLimitBytes, valueLabel, valueProblem } from './names.js';
import type { NodeSecrets } from './node-secrets.js';
import { grantContentSchema, secretsContentSchema } from './protocol.js';
import type { ChangeCause, FileKey, OpenedSecrets } from './stored-secrets.js';

/** A grant changes nothing on a node. It takes effect when it is committed. */
export const grantResource: Resource = {
  knownContent: grantContentSchema,
  refuses: ({ content }) =>
    grantContentSchema.safeParse(content).success ? undefined : 'this node cannot read the grant',
  activate() {},
  restore() {},
};

/**
 * All secrets of an app. Activating a version only stores its values. The engine restarts the app if
 * the spec has `restartsOwner`.
 */
export class SecretsResource implements Resource {
  readonly #secrets: NodeSecrets;

  constructor(secrets: NodeSecrets) {
    this.#secrets = secrets;
  }

  get knownContent() {
    return secretsContentSchema;
  }

  async refuses(spec: AcceptedSpec): Promise<string | undefined> {
    const secrets = this.#secrets;
    const content = secretsContentSchema.safeParse(spec.content).data;
    if (content === undefined || isKept(spec))
      return 'secrets can only be changed with "tserf secret set" and "tserf secret unset"';
    // A committed spec is judged by what `prepare` has fetched, so that `status` never has to wait.
    if (spec.envelope.commit !== undefined) return secrets.refusal(spec);

    const held = spec.before === undefined ? Object.keys(await secrets.values()) : [];
    const dropped = held.filter((name) => !Object.hasOwn(content.set, name));
    if (dropped.length > 0)
      return `this node has secrets that the cluster has no record of: set ${listNames(dropped)} in the same command`;
    // A node that needs a grant says so at admission, before any node has prepared.
    if (secrets.listing?.specId !== spec.id)
      await withSignal([], fetchTimeoutMs, (signal) => this.#fetch(spec, { from: [], signal }));
    return secrets.refusal(spec);
  }

  async prepare(spec: AcceptedSpec, step: StepContext): Promise<void> {
    this.#secrets.preparedKeys = (await this.#open(spec, step)).keys;
  }

  async activate(spec: AcceptedSpec, step: StepContext): Promise<void> {
    await this.#secrets.store(await this.#open(spec, step), causeOf(spec, step));
  }

  async restore(spec: AcceptedSpec | undefined, step: StepContext): Promise<void> {
    const cause = step.isReconciling ? 'reconciliation' : 'undo';
    await this.#secrets.store(spec && (await this.#open(spec, step)), cause);
  }

  async prune(): Promise<void> {
    await this.#secrets.eraseReplaced();
    // After `forget`, the app keeps running, so that its secrets can be set again.
    if (await this.#secrets.areForgotten())
      await this.#secrets.store(undefined, 'rollout-without-restart');
  }

  /** If the stored values were lost, reporting this makes the node decrypt them again. */
  async isEmpty(): Promise<boolean> {
    return (await this.#secrets.current()) === undefined;
  }

  async #fetch(spec: AcceptedSpec, options: FetchOptions) {
    const { manifest } = secretsContentSchema.parse(spec.content);
    if (manifest === undefined) return { manifest, encrypted: [] };
    const files = await fetchSecretFiles(this.#secrets.host.rollouts.files(manifest), options);
    const encrypted = readSecrets(spec, files);
    const secrets = encrypted.map(({ bytes: _bytes, ...listed }) => listed);
    this.#secrets.listing = { specId: spec.id, secrets };
    return { manifest, encrypted };
  }

  /** Fetches, verifies and decrypts all values. */
  async #open(spec: AcceptedSpec, { sources, signal }: StepContext): Promise<OpenedSecrets> {
    const { manifest, encrypted } = await this.#fetch(spec, { from: sources, signal });
    const refusal = await this.#secrets.refusalOf(encrypted);
    // This error causes no backoff, so the node continues soon after it gets a grant.
    if (refusal !== undefined) throw new ContentUnavailableError(refusal);

    const keys: FileKey[] = [];
    const values: Record<string, string> = {};
    for (const secret of encrypted) {
      const key = (await this.#secrets.knownKey(secret)) ?? (await this.#obtainKey(secret, signal));
      keys.push(key);
      values[secret.name] = await this.#decrypt(secret, key);
    }
    if (Buffer.byteLength(Object.values(values).join('')) > totalLimitBytes)
      throw new StepError(
        `the secrets of ${this.#secrets.app} are limited to ${totalLimitBytes / 1_024} KiB in total`,
      );
    const { id, atMs, overrides } = spec;
    return { manifest, spec: { id, atMs, overrides }, keys, values };
  }

  async #obtainKey(secret: EncryptedSecret, signal: AbortSignal): Promise<FileKey> {
    const { name, digest, bytes, origin } = secret;
    const { app, host } = this.#secrets;
    const own = await host.key();
    const fileKey =
      (await unwrapFileKey(bytes, own.identity)) ??
      (await fetchFileKey(host.context, { app, digest, bytes }, own, signal));
    return { name, digest, atMs: origin.atMs, fileKey: Buffer.from(fileKey).toString('base64') };
  }

  async #decrypt({ name, bytes }: EncryptedSecret, { fileKey }: FileKey): Promise<string> {
    const label = valueLabel(this.#secrets.app, name);
    const value = await decryptSecret(label, bytes, Buffer.from(fileKey, 'base64')).catch(() => {
      throw new StepError(`the value was not encrypted for ${label} (set it again)`);
    });
    const problem = valueProblem(name, value);
    if (problem !== undefined) throw new StepError(problem);
    return Buffer.from(value).toString();
  }
}

function causeOf(spec: AcceptedSpec, step: StepContext): ChangeCause {
  if (step.isReconciling) return 'reconciliation';
  return spec.type === 'update' && spec.restartsOwner ? 'rollout' : 'rollout-without-restart';
}

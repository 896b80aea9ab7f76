import { type AcceptedSpec, manifestOf, type Resource, type StepContext } from '@tserf/rollout';
import { decryptSecret, unwrapFileKey } from '../../shared/secrets/encryption.js';
import { fetchFileKey } from './grants.js';
import { encryptedLimitBytes, secretsLimit, totalLimitBytes, valueProblem } from './names.js';
import type { NodeSecrets } from './node-secrets.js';
import { grantContentSchema, secretContentSchema } from './protocol.js';
import type { StoredSecret } from './secret-store.js';

/** A grant changes nothing on a node. It takes effect when it is committed. */
export const grantResource: Resource = {
  refuses: ({ content }) =>
    grantContentSchema.safeParse(content).success ? undefined : 'this node cannot read the grant',
  activate() {},
};

/**
 * One secret of an app. Rolling it out only stores the value, which the app receives the next time
 * it starts.
 */
export class SecretResource implements Resource {
  readonly #name: string;
  readonly #secrets: NodeSecrets;

  constructor(name: string, secrets: NodeSecrets) {
    this.#name = name;
    this.#secrets = secrets;
  }

  async refuses(spec: AcceptedSpec): Promise<string | undefined> {
    if (!secretContentSchema.safeParse(spec.content).success)
      return 'this node cannot read the spec of the secret';
    if (await this.#secrets.canDecrypt(this.#name, spec)) return undefined;
    return `the secret is not encrypted for this node: ${this.#secrets.remedy}`;
  }

  async prepare(spec: AcceptedSpec, step: StepContext): Promise<void> {
    const opened = await this.#open(spec, step);
    if (opened === undefined) return;
    await this.#checkLimits(opened.value);
    this.#secrets.prepared.set(this.#name, { manifest: opened.manifest, fileKey: opened.fileKey });
  }

  async activate(spec: AcceptedSpec | undefined, step: StepContext): Promise<void> {
    const { store, prepared } = this.#secrets;
    const name = this.#name;
    const isUnattended = step.isReconciling ?? false;
    if (spec === undefined) await store.remove(name, Number.POSITIVE_INFINITY, isUnattended);
    else {
      const current = await this.#open(spec, step);
      await store.put({ name, atMs: spec.atMs, current }, isUnattended);
    }
    prepared.delete(name);
    await this.#secrets.refreshApp();
  }

  async prune(): Promise<void> {
    await this.#secrets.removeForgotten();
    await this.#secrets.refreshApp();
  }

  /**
   * Whether the secret is missing. If the store was lost, reporting this makes the node fetch the
   * secret again.
   */
  async isEmpty(): Promise<boolean> {
    return (await this.#secrets.store.find(this.#name)) === undefined;
  }

  /** Fetches and decrypts the value. Undefined if the spec unsets it. */
  async #open(spec: AcceptedSpec, step: StepContext): Promise<StoredSecret['current']> {
    const { resource } = spec;
    const manifest = manifestOf(spec);
    if (manifest === undefined) return undefined;
    const { current } = (await this.#secrets.store.find(this.#name)) ?? {};
    const bytes = await fetchEncrypted(step);
    if (current?.manifest === manifest) return current;

    const { context, key } = this.#secrets.host;
    const own = await key();
    const fileKey =
      (await this.#secrets.fileKey(this.#name, manifest)) ??
      (await unwrapFileKey(bytes, own.identity)) ??
      (await fetchFileKey(context, { resource, manifest, bytes }, own, step.signal));
    const value = await decryptSecret(resource, bytes, fileKey).catch((cause) => {
      throw new Error(`the value was not encrypted for ${resource} (set it again)`, { cause });
    });
    const problem = valueProblem(this.#name, value);
    if (problem !== undefined) throw new Error(problem);
    return {
      manifest,
      fileKey: Buffer.from(fileKey).toString('base64'),
      value: Buffer.from(value).toString(),
    };
  }

  async #checkLimits(value: string): Promise<void> {
    const { app, store } = this.#secrets;
    const others = (await store.read()).secrets.flatMap(({ name, current }) =>
      name === this.#name ? [] : (current?.value ?? []),
    );
    if (others.length >= secretsLimit)
      throw new Error(`${app} already has ${secretsLimit} secrets`);
    if (Buffer.byteLength([...others, value].join('')) > totalLimitBytes)
      throw new Error(
        `the secrets of ${app} are limited to ${totalLimitBytes / 1_024} KiB in total`,
      );
  }
}

/**
 * Fetches the encrypted value. Checks its size first, because the plugin's own limits are sized for
 * releases.
 */
async function fetchEncrypted(step: StepContext): Promise<Uint8Array> {
  const { fileCount, sizeBytes } = await (await step.fetchFiles({ isListOnly: true })).summary();
  if (fileCount !== 1 || sizeBytes > encryptedLimitBytes)
    throw new Error(`a secret must be one file of up to ${encryptedLimitBytes / 1_024} KiB`);
  const entries = await (await step.fetchFiles()).read();
  return entries.find(({ type }) => type === 'file')?.bytes ?? new Uint8Array();
}

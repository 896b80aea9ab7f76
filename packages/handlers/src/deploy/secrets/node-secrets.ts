import { join } from 'node:path';
import type { HandlerContext } from '@tserf/agent/plugin';
import { manifestOf, type Rollouts, type Spec } from '@tserf/rollout';
import { hasHint } from '../../shared/secrets/encryption.js';
import type { NodeKey } from '../../shared/secrets/node-key.js';
import type { AppSecrets } from '../app/app.js';
import { type FileKeyRequest, isGranted, verdictOn, wrapFileKey } from './grants.js';
import { grantName, nameProblem, parseResource, resourceOf } from './names.js';
import { secretContentSchema } from './protocol.js';
import { type FileKey, SecretStore } from './secret-store.js';

/** The parts of the plugin that secrets depend on. */
export interface SecretsHost {
  readonly context: Pick<HandlerContext, 'ask' | 'dir' | 'members' | 'operators' | 'self'>;
  readonly rollouts: Pick<Rollouts, 'desired' | 'refresh'>;
  key(): Promise<NodeKey>;
}

/** Maximum number of names listed in a message. */
const namesLimit = 5;

/**
 * Returns the committed specs for an app's secrets, by name. A spec without content means that the
 * secret was deleted.
 */
export function desiredSecrets(
  { rollouts }: Pick<SecretsHost, 'rollouts'>,
  app: string,
): Map<string, Spec> {
  const specs = new Map<string, Spec>();
  for (const spec of rollouts.desired()) {
    const parts = parseResource(spec.resource);
    if (parts?.app === app && nameProblem(parts.name) === undefined) specs.set(parts.name, spec);
  }
  return specs;
}

/** The secrets of one app on this node. */
export class NodeSecrets implements AppSecrets {
  readonly app: string;
  readonly host: SecretsHost;
  readonly store: SecretStore;
  /** For each secret, the file key of the most recently prepared version. */
  readonly prepared = new Map<string, FileKey>();

  /** @param app A name from the configuration. */
  constructor(app: string, host: SecretsHost) {
    this.app = app;
    this.host = host;
    this.store = new SecretStore(join(host.context.dir, `secrets-${app}.json`));
  }

  async missing(): Promise<string | undefined> {
    const lacking: string[] = [];
    const ungranted: string[] = [];
    for (const [name, spec] of desiredSecrets(this.host, this.app)) {
      if (await this.#has(name, spec)) continue;
      const { refusal } = await verdictOn(this.host.context, spec);
      if (refusal !== undefined) return `the secret ${name} must be set again: ${refusal}`;
      lacking.push(name);
      if (!(await this.canDecrypt(name, spec))) ungranted.push(name);
    }
    if (ungranted.length > 0)
      return `this node cannot read ${describeSecrets(ungranted)}: ${this.remedy}`;
    return lacking.length > 0 ? `waiting for ${describeSecrets(lacking)}` : undefined;
  }

  async values(): Promise<Readonly<Record<string, string>>> {
    await this.removeForgotten();
    const { secrets } = await this.store.read();
    return Object.fromEntries(
      secrets.flatMap(({ name, current }) => (current ? [[name, current.value]] : [])),
    );
  }

  /**
   * Whether the app needs a restart because this node missed a change to its secrets. If the node
   * missed several changes, this stays false until all of them have arrived, so that the app
   * restarts only once.
   */
  async wasMissed(): Promise<boolean> {
    await this.removeForgotten();
    return (await this.store.read()).isMissed && (await this.missing()) === undefined;
  }

  markApplied(): Promise<void> {
    return this.store.markApplied();
  }

  /** The suggested fix for a secret that this node cannot decrypt. */
  get remedy(): string {
    return `run "tserf secret grant ${this.app}"`;
  }

  /**
   * Whether this node is a recipient of the secret, already has its file key, or has a grant that
   * lets it request the file key.
   */
  async canDecrypt(name: string, spec: Spec): Promise<boolean> {
    const content = secretContentSchema.safeParse(spec.content).data;
    if (content === undefined || 'isUnset' in content) return true;
    const { publicKey } = await this.host.key();
    return (
      hasHint(content.secretFor, publicKey) ||
      (await this.fileKey(name, content.manifest)) !== undefined ||
      this.#isGranted(spec, publicKey)
    );
  }

  /**
   * Returns a stored file key. A key is stored only after it has decrypted a file that was
   * encrypted for this app and name.
   */
  async fileKey(name: string, manifest: string): Promise<Uint8Array | undefined> {
    const stored = await this.store.find(name);
    const keys = [stored?.current, stored?.previous, this.prepared.get(name)];
    const found = keys.find((each) => each?.manifest === manifest);
    return found && Buffer.from(found.fileKey, 'base64');
  }

  /**
   * Responds to another member's request for a file key. Only the file key of the committed value
   * is shared, and only if a grant covers the requester's public key.
   */
  async shareFileKey(name: string, request: FileKeyRequest): Promise<string | null> {
    const secret = desiredSecrets(this.host, this.app).get(name);
    if (secret === undefined || manifestOf(secret) !== request.manifest) return null;
    const fileKey = await this.fileKey(name, request.manifest);
    if (fileKey === undefined || !(await this.#isGranted(secret, request.key))) return null;
    return wrapFileKey(request, fileKey);
  }

  /**
   * Deletes secrets that are no longer managed. This is needed because a node that was offline
   * never sees the `unset` that precedes `forget`.
   */
  async removeForgotten(): Promise<void> {
    for (const [name, { content, atMs }] of desiredSecrets(this.host, this.app))
      if (content === undefined) await this.store.remove(name, atMs, true);
  }

  /** Triggers a restart of the app if it missed a change. */
  async refreshApp(): Promise<void> {
    if (await this.wasMissed()) this.host.rollouts.refresh();
  }

  /**
   * Whether this node has the spec's value. A newer value also counts, because the node is ahead of
   * the desired state during a rollout.
   */
  async #has(name: string, spec: Spec): Promise<boolean> {
    const manifest = manifestOf(spec);
    if (manifest === undefined) return true;
    const stored = await this.store.find(name);
    return stored?.current?.manifest === manifest || (stored?.atMs ?? 0) > spec.atMs;
  }

  #isGranted(secret: Spec, key: string): Promise<boolean> {
    const name = resourceOf(this.app, grantName);
    const grant = this.host.rollouts.desired().find(({ resource }) => resource === name);
    return isGranted(this.host.context, { grant, secret, key });
  }
}

function describeSecrets(names: readonly string[]): string {
  const shown = names.toSorted().slice(0, namesLimit).join(', ');
  const more = names.length > namesLimit ? ` and ${names.length - namesLimit} more` : '';
  return `the ${names.length === 1 ? 'secret' : 'secrets'} ${shown}${more}`;
}

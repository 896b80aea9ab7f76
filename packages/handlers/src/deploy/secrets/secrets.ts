import { byCodePoint, type CallFunctions, type HandlerContext } from '@tserf/agent/plugin';
import type { Resource, Rollouts } from '@tserf/rollout';
import { askForKeys } from '../../shared/secrets/claims.js';
import { type NodeRecipient, openRecipient } from '../../shared/secrets/recipient.js';
import { verdictOn } from './grants.js';
import { grantName, nameProblem, parseResource } from './names.js';
import { desiredSecrets, NodeSecrets, type SecretsHost } from './node-secrets.js';
import { type SecretSummary, secretsProtocol } from './protocol.js';
import { grantResource, SecretResource } from './secret-resource.js';

type Context = HandlerContext<{ readonly apps: object }>;

/** The part of the deploy plugin that manages the secrets of all apps. */
export class Secrets {
  readonly #context: Context;
  readonly #recipient: NodeRecipient;
  readonly #host: SecretsHost;
  readonly #byApp = new Map<string, NodeSecrets>();

  static async open(context: Context, rollouts: Rollouts): Promise<Secrets> {
    return new Secrets(context, rollouts, await openRecipient(context));
  }

  private constructor(context: Context, rollouts: Rollouts, recipient: NodeRecipient) {
    this.#context = context;
    this.#recipient = recipient;
    this.#host = { context, rollouts, key: recipient.key };
  }

  /** @param app A name from the configuration. */
  of(app: string): NodeSecrets {
    const secrets = this.#byApp.get(app) ?? new NodeSecrets(app, this.#host);
    this.#byApp.set(app, secrets);
    return secrets;
  }

  /**
   * Returns the resource for `APP/NAME`, or the reason why this node has none. Returns undefined
   * for any other name.
   */
  resource(resource: string): Resource | string | undefined {
    const parts = parseResource(resource);
    if (parts === undefined) return undefined;
    const { app, name } = parts;
    if (!this.#hasApp(app)) return `this node has no app ${app} in its 'apps' option`;
    if (name === grantName) return grantResource;
    return nameProblem(name) ?? new SecretResource(name, this.of(app));
  }

  readonly requests: CallFunctions<typeof secretsProtocol.requests> = {
    secretKey: async () => (await this.#recipient.key()).publicKey,
    secretKeys: ({ app }) =>
      askForKeys(this.#context, {}, (options) =>
        this.#context.ask(secretsProtocol.queries.claimSecretKey, { app }, options),
      ),
    secrets: ({ app }) => this.#summaries(app),
  };

  readonly queries: CallFunctions<typeof secretsProtocol.queries> = {
    claimSecretKey: ({ app }) => (this.#hasApp(app) ? this.#recipient.claim('/') : null),
    fileKey: (request) => {
      const parts = parseResource(request.resource);
      if (parts === undefined || !this.#hasApp(parts.app)) return null;
      return this.of(parts.app).shareFileKey(parts.name, request);
    },
  };

  #hasApp(app: string): boolean {
    return Object.hasOwn(this.#context.options.apps, app);
  }

  async #summaries(app: string): Promise<SecretSummary[]> {
    const summaries: SecretSummary[] = [];
    for (const [name, spec] of desiredSecrets(this.#host, app)) {
      if (spec.content === undefined) continue;
      const { signer = spec.by } = await verdictOn(this.#context, spec);
      summaries.push({ name, version: spec.version, by: signer, atMs: spec.atMs });
    }
    return summaries.sort((one, other) => byCodePoint(one.name, other.name));
  }
}

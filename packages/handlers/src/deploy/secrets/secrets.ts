import { reasonOf, withSignal } from '@tserf/agent/experimental';
import type { CallFunctions, HandlerContext } from '@tserf/agent/plugin';
import { ContentUnavailableError, manifestOf, type Resource, type Rollouts } from '@tserf/rollout';
import { askForKeys } from '../../shared/secrets/claims.js';
import type { NodeRecipient } from '../../shared/secrets/recipient.js';
import { answerChallenge } from './confirmation.js';
import { verdictOn } from './grants.js';
import { fetchSecretFiles, fetchTimeoutMs, readSecrets } from './manifest.js';
import { appOf, grantResourceOf, secretsResourceOf } from './names.js';
import { NodeSecrets, type SecretsHost } from './node-secrets.js';
import { type SecretSummary, secretsProtocol } from './protocol.js';
import { grantResource, SecretsResource } from './secrets-resource.js';

type Context = HandlerContext<{
  readonly apps: Readonly<Record<string, { readonly dir?: string | undefined }>>;
}>;

/** The part of the deploy plugin that manages the secrets of all apps. */
export class Secrets {
  readonly #context: Context;
  readonly #recipient: NodeRecipient;
  readonly #host: SecretsHost;
  readonly #byApp = new Map<string, NodeSecrets>();

  constructor(context: Context, rollouts: Rollouts, recipient: NodeRecipient) {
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

  /** Returns the resource for the secrets or the grant of an app that this node has. */
  resource(resource: string): Resource | undefined {
    const app = appOf(resource);
    if (!this.#hasApp(app)) return undefined;
    if (resource === grantResourceOf(app)) return grantResource;
    return resource === secretsResourceOf(app) ? new SecretsResource(this.of(app)) : undefined;
  }

  readonly requests: CallFunctions<typeof secretsProtocol.requests> = {
    key: async () => (await this.#recipient.key()).publicKey,
    keys: (input) => askForKeys(this.#context, secretsProtocol, input),
    secrets: ({ app }) => this.#describe(app),
  };

  readonly queries: CallFunctions<typeof secretsProtocol.queries> = {
    claim: ({ resource }) => (this.#hasApp(resource) ? this.#recipient.claim('/') : null),
    isForHooks: ({ app }) => this.#context.options.apps[app]?.dir !== undefined,
    confirmSecrets: async (request) => {
      await this.#host.rollouts.requireSpecs();
      const own = this.#host.rollouts.desired(secretsResourceOf(request.app));
      return answerChallenge(request, own, await this.#recipient.key());
    },
    fileKey: (request) =>
      this.#hasApp(request.app) ? this.of(request.app).shareFileKey(request) : null,
  };

  #hasApp(app: string): boolean {
    return Object.hasOwn(this.#context.options.apps, app);
  }

  async #describe(app: string) {
    await this.#host.rollouts.requireSpecs();
    const spec = this.#host.rollouts.desired(secretsResourceOf(app));
    const none = { spec: spec?.envelope.spec, files: [], secrets: [] };
    if (spec === undefined || spec.type === 'forget') return none;
    const manifest = manifestOf(spec);
    if (manifest === undefined) return none;
    const fetchFiles = (signal: AbortSignal) =>
      fetchSecretFiles(this.#host.rollouts.files(manifest), { from: [], signal });
    const files = await withSignal([], fetchTimeoutMs, fetchFiles).catch((cause) => {
      const remedy = `Start a node that has them. If none is left, run "tserf deploy forget ${spec.resource}" and set them all again before the next deploy or restart`;
      throw new ContentUnavailableError(
        `cannot read the secrets of ${app}: ${reasonOf(cause)}. ${remedy}`,
      );
    });
    const secrets: SecretSummary[] = [];
    for (const { name, origin } of readSecrets(spec, files)) {
      const { signer = origin.by, refusal } = await verdictOn(this.#context, origin);
      secrets.push({ name, by: signer, atMs: origin.atMs, refusal });
    }
    const listed = files.map(({ path, size, sha256 }) => ({ path, size, sha256 }));
    return { spec: spec.envelope.spec, files: listed, secrets };
  }
}

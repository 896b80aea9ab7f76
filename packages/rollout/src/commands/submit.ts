import { createHash, randomBytes } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import { formatGoDuration, pause } from '@tserf/agent/plugin';
import {
  CommandError,
  type Patterns,
  printLine,
  type RpcClient,
  type SignerContext,
  showText,
} from '@tserf/command';
import { findSigner, NoKeyError } from '@tserf/command/signing';
import { commandLifetimeMs, payloadHash } from '@tserf/signing';
import type { Content, RolloutKind } from '../protocol/kind.js';
import type { Progress } from '../protocol/progress.js';
import type { Change, SpecDraft, UpdateRequest } from '../protocol/requests.js';
import { type Spec, specsLimit } from '../protocol/spec.js';
import type { Update } from './definition.js';
import { upload } from './upload.js';

interface Signer {
  readonly action: string;
  readonly sign: Awaited<ReturnType<typeof findSigner>>;
}

interface SubmitterOptions {
  readonly context: SignerContext;
  readonly client: RpcClient;
  readonly kind: RolloutKind;
  readonly otherActions: readonly string[];
  readonly resource: string;
}

/** Submits changes of one resource to the agent, signed if the plugin asks for that. The agent cannot alter what the user asked for. */
export class Submitter {
  readonly #options: SubmitterOptions;
  readonly #signer: Signer | undefined;

  /** Finds the signing key first, because preparing an update may take long. */
  static async open(options: SubmitterOptions): Promise<Submitter> {
    const { context, client, kind, otherActions, resource } = options;
    const rule = await client.call(kind.protocol.requests.signing, { resource });
    if (rule === null) return new Submitter(options, undefined);
    const action = otherActions.includes(rule.action) ? rule.action : kind.action;
    try {
      const sign = await findSigner(context, client, { action, resource });
      return new Submitter(options, { action, sign });
    } catch (error) {
      if (!(error instanceof NoKeyError) || rule.signatures !== 'log') throw error;
      tell(context, `Warning: with 'signatures: require', this would fail: ${error.message}`);
      return new Submitter(options, undefined);
    }
  }

  private constructor(options: SubmitterOptions, signer: Signer | undefined) {
    this.#options = options;
    this.#signer = signer;
  }

  /** Undefined if specs are not signed. */
  get signedAction(): string | undefined {
    return this.#signer?.action;
  }

  /** Starts the rollout of a version. */
  async update(update: Update, target: Pick<Spec, 'version' | 'to' | 'plan'>): Promise<Progress> {
    const { client, kind, resource } = this.#options;
    const { content = {}, params, signedContent } = update;
    const { file, bytes, sha256 } = await this.#attach(update);
    const isKept = signedContent !== undefined && sha256 === undefined;
    const request = { ...target, resource, by: whoami(), content, file, sha256, isKept, params };
    if (this.#signer === undefined)
      return client.call(kind.protocol.requests.update, request, { bytes });
    const known = (offered: Content) => {
      if (signedContent !== undefined) return signedContent(offered, sha256);
      return file === undefined
        ? content
        : { ...content, file: { ...(offered['file'] as object), sha256 } };
    };
    return this.#start(this.#signer, { ...request, type: 'update' }, known, bytes);
  }

  /** Starts a rollback to the previous version. */
  rollback(plan: Spec['plan']): Promise<Progress> {
    const { client, kind, resource } = this.#options;
    const request = { resource, by: whoami(), plan };
    return this.#signer === undefined
      ? client.call(kind.protocol.requests.rollback, request)
      : this.#start(this.#signer, { ...request, type: 'rollback' }, () => undefined);
  }

  /** Stops managing the resource. */
  async forget(): Promise<void> {
    const { client, kind, resource } = this.#options;
    const { requests } = kind.protocol;
    const by = whoami();
    if (this.#signer === undefined) {
      await client.call(requests.forget, { resource, by });
      return;
    }
    const { action, sign } = this.#signer;
    const plan = { canary: 0, batch: '100%', maxFailures: 0 };
    const drafts = await client.call(requests.draft, { type: 'forget', resource, by });
    const specs: string[] = [];
    for (const { number, version, to } of drafts.slice(0, specsLimit)) {
      const atMs = await this.#waitUntil(number);
      specs.push(await sign({ action, resource, atMs, number: atMs, version, to, by, plan }));
    }
    await client.call(requests.retire, { specs });
  }

  async #attach({ file, sha256 }: Update): Promise<Attachment> {
    if (file === undefined) return { sha256 };
    // The agent hashes the file too, but a signer must not rely on that.
    const hash = this.#signer && sha256 === undefined ? createHash('sha256') : undefined;
    if (file instanceof Uint8Array) {
      const digest = sha256 ?? hash?.update(file).digest('hex');
      return { file: { type: 'inline' }, bytes: file, sha256: digest };
    }
    const id = await upload(this.#options.client, this.#options.kind, file.path, hash);
    return { file: { type: 'upload', id }, sha256: sha256 ?? hash?.digest('hex') };
  }

  /** @param known Returns the content as the user knows it, or undefined if the user does not know it. */
  async #start(
    { action, sign }: Signer,
    change: Exclude<Change, { type: 'forget' }>,
    known: (offered: Content) => Content | undefined,
    bytes?: Uint8Array,
  ): Promise<Progress> {
    const { context, client, kind, resource } = this.#options;
    const [draft] = await client.call(kind.protocol.requests.draft, change, { bytes });
    if (draft === undefined) throw new CommandError('the agent did not draft a spec');
    const atMs = await this.#waitUntil(draft.number);
    const isRollback = change.type === 'rollback';
    const { version, to }: Pick<SpecDraft, 'version' | 'to'> = isRollback ? draft : change;
    if (isRollback) tell(context, `Back to ${version} on ${targetsText(to)}`);
    const offered = draft.content ?? {};
    const content = known(offered);
    // Without a receipt, any member could claim that the rollout has succeeded.
    const receipt = randomBytes(16).toString('base64url');
    const text = await sign({
      action,
      resource,
      atMs,
      number: atMs,
      version,
      content: content ?? offered,
      to,
      by: change.by,
      plan: change.plan,
      before: draft.before,
      isKept: content === undefined || undefined,
      isRollback: isRollback || undefined,
      receiptSha256: payloadHash(Buffer.from(receipt)),
    });
    const basis = content === undefined ? draft.basis : [];
    const spec = [text, ...basis, receipt].join('\n');
    return client.call(kind.protocol.requests.start, { spec });
  }

  /**
   * The previous spec may come from a signer whose clock is ahead. Signing a later time instead of waiting would let the agent hold this
   * spec back and outrank later ones with it. Resolves to the current time.
   */
  async #waitUntil(atMs: number): Promise<number> {
    const aheadMs = atMs - Date.now();
    const ahead = formatGoDuration(Math.ceil(aheadMs / 1_000) * 1_000);
    const problem = `the last spec is ${ahead} in the future (is the clock of this machine or of its signer wrong?)`;
    if (aheadMs > commandLifetimeMs) throw new CommandError(problem);
    if (aheadMs > 1_000) tell(this.#options.context, `Waiting, because ${problem}`);
    while (Date.now() < atMs) await pause(atMs - Date.now());
    return Date.now();
  }
}

interface Attachment extends Pick<UpdateRequest, 'file' | 'sha256'> {
  readonly bytes?: Uint8Array;
}

function tell({ io }: SignerContext, text: string): void {
  printLine(io.stderr, showText(text));
}

/** The person who runs the command, such as `ada@laptop`. */
function whoami(): string {
  const { SUDO_USER: user = userInfo().username } = process.env;
  return `${user}@${hostname()}`;
}

function targetsText(to: Patterns): string {
  const patterns = Object.entries(to).map((pair) => pair.join('='));
  return patterns.length === 0 ? 'all nodes' : `the nodes with ${patterns.join(' ')}`;
}

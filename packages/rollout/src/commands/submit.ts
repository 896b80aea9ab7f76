import { randomBytes } from 'node:crypto';
import { formatGoDuration, pause } from '@tserf/agent/plugin';
import type { JsonValue, Patterns, RpcClient, SignerContext } from '@tserf/command';
import {
  askPlugin,
  CommandError,
  findSigner,
  NoKeyError,
  printLine,
  showText,
  trustWarnings,
  type Unsigned,
} from '@tserf/command';
import { commandLifetimeMs, payloadHash } from '@tserf/signing';
import type { SpecDraft } from '../coordinator/admission.js';
import type { SigningRule } from '../protocol/requests.js';

/** What the user has asked for. The agent cannot change any of it. */
export interface Request {
  /** For the plugin, as it is sent where specs need no signature. */
  readonly command: {
    readonly type: 'spec' | 'rollback' | 'forget';
    readonly resource: string;
    readonly by: string;
    readonly plan?: object;
    readonly to?: Patterns;
    readonly version?: string;
  };
  readonly bytes?: Uint8Array;
  /**
   * The content as the user knows it, completed by harmless parts of the one that the agent offers. Undefined if the user does not know it:
   * then the nodes take it only if an operator has signed it before.
   */
  content?(offered: NonNullable<SpecDraft['content']>): SpecDraft['content'];
}

/** A spec about a resource. `request` may take long, so it is called when the key for the signature has been found. */
export interface Wish {
  readonly resource: string;
  request(isSigned: boolean): Request | Promise<Request>;
}

const draftSample = [{ version: '', to: {}, 'content?': {}, number: 0, basis: [''] }];

/** Gives a spec, signed if the plugin asks for that. Resolves to the answer of the plugin. */
export async function giveSpec<Answer>(
  context: SignerContext,
  client: RpcClient,
  { plugin, command: own }: { readonly plugin: string; readonly command: string },
  wish: Wish,
  sample: JsonValue,
): Promise<Answer> {
  const { resource } = wish;
  const rule = await askPlugin<SigningRule | null>(
    client,
    plugin,
    { type: 'signing', resource },
    null,
  );
  const action = own === 'push' && rule?.action === 'admin' ? 'admin' : own;
  const tell = (text: string) => printLine(context.io.stderr, showText(text));
  const withoutKey = (error: unknown) => {
    if (!(error instanceof NoKeyError) || rule?.signatures !== 'log') throw error;
    return void tell(`Warning: with 'signatures: require', this would fail: ${error.message}`);
  };
  const sign =
    rule === null
      ? undefined
      : await findSigner(context, client, { action, resource }).catch(withoutKey);
  const request = await wish.request(sign !== undefined);
  if (sign === undefined) return askPlugin(client, plugin, request.command, sample, request.bytes);

  if (action === 'admin' && request.bytes)
    for (const warning of await trustWarnings(client, resource, `${Buffer.from(request.bytes)}`))
      tell(`Warning: ${warning}`);
  const command = { ...request.command, isDraft: true };
  const drafts = await askPlugin<SpecDraft[]>(client, plugin, command, draftSample, request.bytes);
  const specs: string[] = [];
  for (const draft of drafts.slice(0, command.type === 'forget' ? 100 : 1)) {
    await waitUntil(draft.number, tell);
    const fields = fieldsOf(request, draft);
    if (fields.isRollback) tell(`Back to ${fields.version} on ${targetsText(fields.to)}`);
    // Without it, any member could claim that the rollout has succeeded. `forget` has no rollout.
    const receipt = command.type === 'forget' ? undefined : randomBytes(16).toString('base64url');
    const receiptSha256 = receipt && payloadHash(Buffer.from(receipt));
    const text = await sign({ action, resource, ...fields, receiptSha256 } satisfies Unsigned);
    const basis = fields.isKept || fields.isRollback ? draft.basis : [];
    specs.push([text, ...basis, receipt ?? []].flat().join('\n'));
  }
  return askPlugin(client, plugin, { type: 'signed', specs }, sample);
}

/**
 * The last spec may be from somebody whose clock is ahead. To sign a later time instead of waiting would let the agent keep this spec,
 * and outrank the next ones with it.
 */
async function waitUntil(atMs: number, tell: (text: string) => void): Promise<void> {
  const aheadMs = atMs - Date.now();
  const ahead = formatGoDuration(Math.ceil(aheadMs / 1_000) * 1_000);
  const problem = `the last signed command is ${ahead} in the future (is the clock of this machine or of its signer wrong?)`;
  if (aheadMs > commandLifetimeMs) throw new CommandError(problem);
  if (aheadMs > 1_000) tell(`Waiting, because ${problem}`);
  while (Date.now() < atMs) await pause(atMs - Date.now());
}

function fieldsOf({ command, content: known }: Request, draft: SpecDraft) {
  const { type, by, to = draft.to, version = draft.version } = command;
  const { plan = { canary: 0, batch: '100%', maxFailures: 0 } } = command;
  const atMs = Date.now();
  const offered = draft.content ?? {};
  const content = type === 'forget' ? undefined : (known?.(offered) ?? offered);
  return {
    atMs,
    number: atMs,
    version,
    content,
    to,
    by,
    plan,
    before: draft.before,
    isKept: content === offered || undefined,
    isRollback: type === 'rollback' || undefined,
  };
}

function targetsText(to: Patterns): string {
  const patterns = Object.entries(to).map((pair) => pair.join('='));
  return patterns.length === 0 ? 'all nodes' : `the nodes with ${patterns.join(' ')}`;
}

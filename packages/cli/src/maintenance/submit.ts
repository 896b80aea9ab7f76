// The operator's side of `maintenance` and `retire`. See docs/guides/maintenance.md, "How it
// works".

import { randomBytes } from 'node:crypto';
import { maintenanceProtocol } from '@tserf/agent/experimental';
import type { OutputOf } from '@tserf/agent/plugin';
import type { SignerContext } from '@tserf/command';
import { CommandError, printLine, type RpcClient, showValue } from '@tserf/command';
import { namedTrustDomain } from '@tserf/command/experimental';
import { askOperators, findSigner, type Unsigned } from '@tserf/command/signing';
import { pause } from '@tserf/core/internal';
import { commandJson, commandLifetimeMs, joinSignedText, type Subject } from '@tserf/signing';

const { check, submit } = maintenanceProtocol.requests;

/** The operator's request. */
export type Intent = { readonly node: string; readonly allowDowntime: boolean } & (
  | { readonly verb: 'start'; readonly durationMs: number; readonly reason: string | undefined }
  | { readonly verb: 'end' | 'retire' }
);

/** Which members have stored a command. */
export type Delivery = Extract<OutputOf<typeof submit>, { status: 'done' }> & {
  /** The command's timestamp. */
  readonly atMs: number;
};

const retryMs = 1_000;

/**
 * How long to wait for an unresponsive node or a pending check. This is long enough for a machine
 * that was just powered off to be declared failed.
 */
const unsettledLimitMs = 30_000;

/**
 * After losing a race with another command, reuse the signature for this long, so that a hardware
 * key needs only one touch.
 */
const reuseMs = 30_000;

/**
 * Waits until the command is allowed to run, signs it, and submits it to the agent, which sends it
 * to all members.
 *
 * @throws {CommandError} If the command is refused, or no key has the required role.
 */
export async function submitIntent(
  context: SignerContext,
  client: RpcClient,
  intent: Intent,
): Promise<Delivery> {
  const { node, verb, allowDowntime } = intent;
  const subject = { action: verb === 'retire' ? 'retire' : 'maintenance', resource: node };
  const sign = await signerFor(context, client, subject);
  let signed: { readonly text: string; readonly atMs: number } | undefined;

  async function attempt() {
    const checked = await client.call(check, { node, verb, allowDowntime });
    if (checked.status !== 'ready') return checked;
    if (
      signed === undefined ||
      signed.atMs <= checked.afterMs ||
      Date.now() - signed.atMs > reuseMs
    ) {
      const atMs = timeAfter(checked.afterMs, node);
      const period = intent.verb === 'start' && {
        untilMs: atMs + intent.durationMs,
        reason: intent.reason,
      };
      signed = {
        atMs,
        text: await sign({ ...subject, to: {}, atMs, verb, allowDowntime, ...period }),
      };
    }
    const reply = await client.call(submit, { text: signed.text });
    return reply.status === 'done' ? { ...reply, atMs: signed.atMs } : reply;
  }

  let shown: string | undefined;
  for (let settledMs = performance.now(); ; await pause(retryMs)) {
    const reply = await attempt();
    if (reply.status === 'done') return reply;
    if (reply.status === 'waiting') settledMs = performance.now();
    if (reply.status === 'refused' || performance.now() - settledMs > unsettledLimitMs)
      throw new CommandError(showValue(reply.reason));
    if (reply.reason !== shown) printLine(context.io.stderr, `Waiting: ${showValue(reply.reason)}`);
    shown = reply.reason;
  }
}

/** An agent without `operators` accepts the same command unsigned. */
async function signerFor(
  context: SignerContext,
  client: RpcClient,
  subject: Subject,
): Promise<(fields: Unsigned & { readonly atMs: number }) => Promise<string>> {
  const { flags, io } = context;
  const hasDomain = Boolean(namedTrustDomain(flags['trust-domain'], io.env));
  if (hasDomain || flags.identity || (await askOperators(client)) !== undefined)
    return findSigner(context, client, subject);
  const by = io.env['SUDO_USER'] || io.env['USER'] || io.env['USERNAME'];
  return async (fields) => {
    const id = randomBytes(9).toString('base64url');
    const expiresMs = fields.atMs + commandLifetimeMs;
    const json = commandJson({ trustDomain: '', id, expiresMs, by, ...fields });
    return joinSignedText(json, Buffer.alloc(0));
  };
}

/**
 * Returns the timestamp for a new command. The newest command wins, so the timestamp must be later
 * than the previous command's, even if that was signed on a machine whose clock is ahead.
 */
function timeAfter(afterMs: number, node: string): number {
  const nowMs = Date.now();
  if (afterMs - nowMs < commandLifetimeMs) return Math.max(nowMs, afterMs + 1);
  throw new CommandError(
    `the cluster's latest record for ${showValue(node)} is dated ${new Date(afterMs).toISOString()} (is this machine's clock wrong?)`,
  );
}

import type { RpcClient, SignerContext } from '@tserf/command';
import type { Patterns } from '@tserf/command/experimental';
import { findSigner } from '@tserf/command/signing';
import { commandJson, newTickets, type Subject } from '@tserf/signing';
import { kind } from './protocol.js';

/** Signs the command that opens sessions on an app's nodes. */
type SessionSigner = (
  terms: Readonly<Record<string, unknown>>,
  to: Patterns,
) => Promise<{ readonly signedCommand: string; ticketFor(node: string): string }>;

/**
 * Finds the user's signing key for a subject. If the connected agent has `unsigned: true`, commands
 * are sent as plain JSON instead of being signed.
 *
 * @throws {CommandError} If no key has the required role, or the agent lacks the plugin.
 */
export async function findSessionSigner(
  context: SignerContext,
  client: RpcClient,
  subject: Subject,
): Promise<SessionSigner> {
  const rule = await client.call(kind.protocol.requests.signing, { resource: subject.resource });
  const sign =
    rule === null ? undefined : await findSigner(context, client, subject, { checksRole: true });
  return async (terms, to) => {
    const { ticketKey, ticketFor } = newTickets();
    const fields = { ...terms, ...subject, to, ticketKey };
    return { signedCommand: (await sign?.(fields)) ?? commandJson(fields), ticketFor };
  };
}

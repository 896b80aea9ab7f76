import type { SignerContext } from '@tserf/command';
import { bool, type FlagTable, type FlagValues, type RpcClient, signerFlags } from '@tserf/command';
import type { Unsigned } from '@tserf/command/signing';

/** Flags for commands where signing is optional. */
export const signFlags = {
  sign: bool(
    'Sign the payload with your SSH key, for handlers with "signed: true". Members that run Serf only forward the payload.',
    false,
  ),
  ...signerFlags,
} satisfies FlagTable;

/** Whether the event or query should be signed. */
export function isSigned(flags: FlagValues<typeof signFlags>): boolean {
  return flags.sign || (flags.identity ?? flags['trust-domain']) !== undefined;
}

/** Wraps an event or query payload in a signed command. */
export async function signPayload(
  context: SignerContext,
  client: RpcClient,
  fields: Unsigned,
  payload: Uint8Array | undefined,
): Promise<Uint8Array> {
  const { signCommand } = await import('@tserf/command/signing');
  const { payloadHash, wrapPayload } = await import('@tserf/signing');
  const command = await signCommand(context, client, { ...fields, sha256: payloadHash(payload) });
  return wrapPayload(command, payload);
}

import {
  bool,
  type FlagTable,
  type FlagValues,
  type RpcClient,
  type SignerContext,
  signerFlags,
} from '@tserf/command';
import type { Unsigned } from '@tserf/command/signing';

/** The flags of commands that sign only on request. */
export const signFlags = {
  sign: bool(
    'Sign it with your SSH key, for handlers with "signed: true". Members that run Serf only pass it on.',
    false,
  ),
  ...signerFlags,
} satisfies FlagTable;

/** Whether an event or a query is to be signed. */
export function isSigned(flags: FlagValues<typeof signFlags>): boolean {
  return flags.sign || (flags.identity ?? flags['trust-domain']) !== undefined;
}

/** The payload of an event or a query, with the signed command for it. */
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

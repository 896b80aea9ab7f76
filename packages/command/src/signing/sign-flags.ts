import { type FlagTable, type FlagValues, text } from '../definition/flags.js';
import type { Io } from '../output/io.js';

/** `-identity` and `-trust-domain`, for commands that sign. */
export const signerFlags = {
  identity: text(
    'FILE',
    'The SSH key that signs the command, with its certificate FILE-cert.pub if it needs one. Default: $TSERF_IDENTITY, else the first key with the role among those that ssh would use.',
  ),
  'trust-domain': text(
    'NAME',
    'The trust domain for which the command is signed. Default: $TSERF_TRUST_DOMAIN, else the one that the agent names.',
  ),
} satisfies FlagTable;

/** The part of a command's context that signing needs. */
export interface SignerContext {
  /** `-rpc-addr` selects the host whose SSH configuration names the keys. */
  readonly flags: FlagValues<typeof signerFlags> & { readonly 'rpc-addr'?: string | undefined };
  readonly io: Io;
}

import { type FlagTable, type FlagValues, text } from '../definition/flags.js';
import type { Io } from '../output/io.js';

/** `-identity` and `-trust-domain`, for commands that sign. */
export const signerFlags = {
  identity: text(
    'FILE',
    'The SSH key that signs the command, with its certificate FILE-cert.pub if it needs one. Default: $TSERF_IDENTITY, else the first key in ssh-agent or ~/.ssh that has the role.',
  ),
  'trust-domain': text(
    'NAME',
    'The trust domain for which the command is signed. Default: $TSERF_TRUST_DOMAIN, else the one that the agent names.',
  ),
} satisfies FlagTable;

/** The part of a command's context that signing needs. */
export interface SignerContext {
  readonly flags: FlagValues<typeof signerFlags>;
  readonly io: Io;
}

import { bool, type FlagTable, type FlagValues, text } from '../definition/flags.js';
import type { Io } from '../output/io.js';

/** The flags of commands that sign an order. */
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

/** The flags of commands that sign only on request. */
export const signFlags = {
  sign: bool(
    'Sign it with your SSH key, for handlers with "signed: true". Members that run Serf only pass it on.',
    false,
  ),
  ...signerFlags,
} satisfies FlagTable;

export interface SignerContext {
  readonly flags: FlagValues<typeof signerFlags>;
  readonly io: Io;
}

/** Whether an event or a query is to be signed. */
export function isSigned(flags: FlagValues<typeof signFlags>): boolean {
  return flags.sign || (flags.identity ?? flags['trust-domain']) !== undefined;
}

import { commonFlags, type FlagValues, text } from '../definition/flags.js';
import type { Io } from '../output/io.js';
import { chosenCluster } from '../rpc/choose-cluster.js';

/** `-identity` and `-trust-domain`, for commands that sign. */
export const signerFlags = commonFlags({
  identity: text(
    'FILE',
    'The SSH key that signs the command, with its certificate FILE-cert.pub if one is needed. Default: $TSERF_IDENTITY, else the first of your SSH keys that has the required role.',
  ),
  'trust-domain': text(
    'NAME',
    'The trust domain to sign the command for. Default: $TSERF_TRUST_DOMAIN, else the trust domain that the agent reports.',
  ),
});

/** The part of a command's context that signing needs. */
export interface SignerContext {
  /** `-rpc-addr` selects the host whose SSH configuration is searched for keys. */
  readonly flags: FlagValues<typeof signerFlags> & { readonly 'rpc-addr'?: string | undefined };
  readonly io: Io;
}

/**
 * Returns the trust domain that the user has named, with the flag, the variable or the remembered
 * cluster. Unlike the one that an agent reports, it can be trusted.
 */
export function namedTrustDomain(flag: string | undefined, env: Io['env']): string | undefined {
  return flag || env['TSERF_TRUST_DOMAIN'] || chosenCluster(env)?.name;
}

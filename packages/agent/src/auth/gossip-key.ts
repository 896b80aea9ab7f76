import { isLoopback } from '@tserf/core/internal';
import { type ConfigError, missingSetting } from '../config/config-error.js';
import { hasClosedDefaults } from './closed-defaults.js';

interface Gossip {
  readonly bind: { readonly host: string };
  readonly encryptionKey?: string | undefined;
  readonly keyringFile?: string | undefined;
}

type Node = Gossip & Parameters<typeof hasClosedDefaults>[0] & { isNetworkTrusted: boolean };

const keyRemedy =
  'give all members the same keyring_file or encrypt_key, from "tserf keygen"; or set "bind: 127.0.0.1"; or, if you trust every machine on the network or the cluster already runs without a key, set "trusted_network: true"';

/** For a configuration that Serf could run, which starts without a key, as it does in Serf. */
export const openNetworkWarning = `agent: Without a gossip key, any machine that can reach this one can join (${keyRemedy})`;

/** Whether any machine that can reach the node can become a member. */
export function isOpenToNetwork({ bind, encryptionKey, keyringFile }: Gossip): boolean {
  return !encryptionKey && !keyringFile && !isLoopback(bind.host);
}

/** Returns the error for an agent that must not run without a gossip key, and has none. */
export function missingKey(
  node: Node,
  occasion: 'start' | 'reload' = 'start',
): ConfigError | undefined {
  if (node.isNetworkTrusted || !hasClosedDefaults(node) || !isOpenToNetwork(node)) return undefined;
  const setting = node.handlers?.length ? 'handlers' : 'operators';
  const problem = `'${setting}' needs a gossip key, or any machine that can reach this one could join at ${node.bind.host || '0.0.0.0'}`;
  const restart = occasion === 'reload' ? '; a new key or address needs a restart' : '';
  return missingSetting([setting], `${problem} (${keyRemedy}${restart})`);
}

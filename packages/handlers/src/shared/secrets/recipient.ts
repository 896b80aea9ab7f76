import { dirname } from 'node:path';
import { reasonOf } from '@tserf/agent/experimental';
import type { HandlerContext } from '@tserf/agent/plugin';
import type { KeyClaim } from './claims.js';
import { hostProofIn, keyStatement } from './host-proof.js';
import { ensureNodeKey, looksLikeNodeKey, type NodeKey, nodeKeyIn } from './node-key.js';

const keyWarning = 'secret-key';

/** This node as a recipient of secrets. */
export interface NodeRecipient {
  key(): Promise<NodeKey>;
  /** Returns the public key, signed with the SSH host keys in `/etc/ssh` under `root`. */
  claim(root: string): Promise<KeyClaim>;
}

/**
 * All of a node's plugins share one key, which is stored in the node's directory, next to the
 * plugin directories.
 */
export async function openRecipient(context: HandlerContext): Promise<NodeRecipient> {
  const dir = dirname(context.dir);
  // If this fails, for example on a full disk, the first use retries and reports the error.
  const path = await ensureNodeKey(dir).catch(() => undefined);
  const key = nodeKeyIn(dir);
  const warn = (error: unknown) => context.services.warn(keyWarning, reasonOf(error));
  // Report damage now, instead of when someone needs to change a secret.
  if (path !== undefined && !(await looksLikeNodeKey(path))) await key().catch(warn);
  const proofOf = hostProofIn(dir);
  return {
    key,
    async claim(root) {
      const { publicKey } = await key();
      const cluster = context.operators?.policy.trustDomain ?? '';
      const statement = keyStatement({ cluster, node: context.self.name, key: publicKey });
      return { key: publicKey, proof: await proofOf(statement, root) };
    },
  };
}

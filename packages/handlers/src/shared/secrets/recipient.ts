import { dirname } from 'node:path';
import type { HandlerContext } from '@tserf/agent/plugin';
import type { Claim } from './claims.js';
import { hostProofIn, keyStatement } from './host-proof.js';
import { makeNodeKey, type NodeKey, nodeKeyIn } from './node-key.js';

/** This node as a recipient of secrets. */
export interface NodeRecipient {
  key(): Promise<NodeKey>;
  /** The public key, signed with the SSH host keys in `/etc/ssh` below `root`. */
  claim(root: string): Promise<Claim>;
}

/** All plugins of a node use the same key. It is in the node's directory, beside theirs. */
export async function openRecipient(context: HandlerContext): Promise<NodeRecipient> {
  const dir = dirname(context.dir);
  // With a full disk, the first use tries again and reports the error.
  await makeNodeKey(dir).catch(() => {});
  const key = nodeKeyIn(dir);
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

import { RpcError } from '@tserf/client';
import type { RpcClient } from '@tserf/command';

/** Where a member stores its gossip keys. Serf members don't report this. */
export type KeyStorage = 'writable' | 'read-only' | 'none' | 'unknown';

/**
 * Asks all live members whether they have a keyring file. Returns a lookup function by node name.
 */
export async function askKeyStorage(client: RpcClient): Promise<(node: string) => KeyStorage> {
  const { keyringQuery } = await import('@tserf/agent');
  const replies = new Map<string, KeyStorage>();
  try {
    for await (const reply of client.ask(keyringQuery, {}))
      if (reply.status === 'ok') replies.set(reply.from, reply.output.file);
  } catch (error) {
    // A Serf agent doesn't support this query.
    if (!(error instanceof RpcError && error.code === 'UNSUPPORTED')) throw error;
  }
  return (node) => replies.get(node) ?? 'unknown';
}

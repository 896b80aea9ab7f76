import { RpcError } from '@tserf/client';
import type { RpcClient } from '@tserf/command';

/** Where a member keeps its gossip keys. Members that run Serf don't say. */
export type KeyStorage = 'writable' | 'read-only' | 'none' | 'unknown';

/** Asks all live members whether they have a keyring file. Returns a function that answers for one of them. */
export async function askKeyStorage(client: RpcClient): Promise<(node: string) => KeyStorage> {
  const { keyringQuery } = await import('@tserf/agent');
  const replies = new Map<string, KeyStorage>();
  try {
    for await (const reply of client.ask(keyringQuery, {}))
      if (reply.status === 'ok') replies.set(reply.from, reply.output.file);
  } catch (error) {
    // An agent that runs Serf cannot ask.
    if (!(error instanceof RpcError && error.code === 'UNSUPPORTED')) throw error;
  }
  return (node) => replies.get(node) ?? 'unknown';
}

import { askMembers, type MemberRecord, outputsOf, RpcError } from '@tserf/client';
import type { RpcClient } from '@tserf/command';

/** Where a member stores its gossip keys. Serf members don't report this. */
export type KeyStorage = 'writable' | 'read-only' | 'none' | 'unknown';

/**
 * Asks all live members whether they have a keyring file. Returns a lookup function by node name.
 */
export async function askKeyStorage(
  client: RpcClient,
  members: readonly MemberRecord[],
): Promise<(node: string) => KeyStorage> {
  const { keyringQuery } = await import('@tserf/agent');
  const live = members.flatMap(({ name, status }) => (status === 'alive' ? name : []));
  try {
    const ask = (nodes: readonly string[]) => client.ask(keyringQuery, {}, { nodes });
    const { outputs } = outputsOf(await askMembers(live, ask, { tries: 1 }));
    return (node) => outputs.get(node)?.file ?? 'unknown';
  } catch (error) {
    // A Serf agent doesn't support this query.
    if (!(error instanceof RpcError && error.code === 'UNSUPPORTED')) throw error;
    return () => 'unknown';
  }
}

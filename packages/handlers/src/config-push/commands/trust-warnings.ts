import type { RpcClient } from '@tserf/command';
import { askOperators } from '@tserf/command/signing';
import { parseTrust, roleMistakes, type Trust } from '@tserf/signing';

/** What an admin should know about new operators or revoked keys at a path. None for a file that the nodes will refuse anyway. */
export async function trustWarnings(client: RpcClient, path: string, text: string) {
  const usable = ({ signers, revoked }: Trust) =>
    signers.filter(({ key }) => !revoked.some(({ bytes }) => bytes.equals(key.bytes)));
  try {
    const {
      files,
      pluginRoles = [],
      texts = { operators: '' },
    } = (await askOperators(client)) ?? {};
    const name = files?.revokedKeys?.endsWith(path) ? 'revokedKeys' : 'operators';
    const after = usable(parseTrust({ ...texts, [name]: text }));
    const removed = usable(parseTrust(texts))
      .filter(({ key }) => !after.some((each) => each.key.bytes.equals(key.bytes)))
      .map(
        ({ principals }) =>
          `releases and files that ${principals} signed last with a removed key no longer reach new nodes (deploy or push them again)`,
      );
    return [...roleMistakes(after, pluginRoles), ...new Set(removed)];
  } catch {
    return [];
  }
}

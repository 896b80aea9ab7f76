import type { RpcClient } from '@tserf/command';
import { askOperators } from '@tserf/command/signing';
import { parseTrust, roleProblems, type Trust } from '@tserf/signing';

/**
 * Returns warnings for an admin who is pushing a new operators or revoked keys file. Returns an
 * empty list if the file is invalid, since the nodes will refuse it anyway.
 */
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
          `a key for ${principals} is being removed, so new nodes will not receive releases, files or secrets last signed with it (deploy, push or set them again)`,
      );
    return [...roleProblems(after, pluginRoles), ...new Set(removed)];
  } catch {
    return [];
  }
}

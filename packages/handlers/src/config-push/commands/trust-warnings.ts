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
    const lasting = after.filter(isLasting);
    const ended = usable(parseTrust(texts))
      .filter((signer) => isLasting(signer) && !lasting.some((each) => hasSameKey(each, signer)))
      .map((signer) => {
        const change = after.some((each) => hasSameKey(each, signer))
          ? 'given an expiry'
          : 'removed';
        return `a key for ${signer.principals} is being ${change}, so new nodes will not receive releases, files or secrets last signed with it, and a stopped app will not start such a release (deploy, push or set them again)`;
      });
    return [...roleProblems(after, pluginRoles), ...new Set(ended)];
  } catch {
    return [];
  }
}

type Signer = Trust['signers'][number];

function isLasting({ validBeforeMs }: Signer): boolean {
  return validBeforeMs === Number.POSITIVE_INFINITY;
}

function hasSameKey(one: Signer, other: Signer): boolean {
  return one.key.bytes.equals(other.key.bytes);
}

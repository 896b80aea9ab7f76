import { randomBytes } from 'node:crypto';
import { deflateSync, inflateSync } from 'node:zlib';
import { CommandError } from '@tserf/command';
import { isTrustFiles, type TrustFiles, withStamp } from '@tserf/signing';

/** Everything a machine needs to join a cluster. */
export interface Invitation {
  /** The `trust_domain` setting, the primary gossip key, and the `retry_join` setting. */
  readonly name: string;
  readonly key: string;
  readonly join: readonly string[];
  /** The contents of `operators` and `revoked_keys`. */
  readonly trust: TrustFiles;
}

/** Creates a cluster, as the invitation for its first member. Its name is random by default. */
export function newInvitation(
  name: string | undefined,
  operators: string,
  revokedKeys = withStamp('', 'edited', Date.now()),
): Invitation {
  return {
    name: name || `cluster-${randomBytes(4).toString('hex')}`,
    key: randomBytes(32).toString('base64'),
    join: [],
    trust: { operators, revokedKeys },
  };
}

/**
 * Encodes an invitation as a single shell word. The zlib checksum catches copy-and-paste errors.
 */
export function encodeInvitation(invitation: Invitation): string {
  return deflateSync(JSON.stringify(invitation)).toString('base64url');
}

/** @throws {CommandError} */
export function decodeInvitation(text: string): Invitation {
  const incomplete = (options?: ErrorOptions) =>
    new CommandError(
      'standard input does not contain a complete invitation (run "tserf init" on a member to print one)',
      options,
    );
  let value: unknown;
  try {
    const json = inflateSync(Buffer.from(text, 'base64url'), { maxOutputLength: 2 ** 22 });
    value = JSON.parse(json.toString());
  } catch (cause) {
    throw incomplete({ cause });
  }
  if (!isInvitation(value)) throw incomplete();
  if (value.join.some(namesProviderFile))
    throw new CommandError(
      "the invitation would run a file as a provider (on the member that printed it, list only addresses and packages in 'retry_join')",
    );
  return value;
}

function isInvitation(value: unknown): value is Invitation {
  const { name, key, join, trust } = Object(value) as Readonly<Record<string, unknown>>;
  return (
    Array.isArray(join) &&
    [name, key, ...join].every((each) => typeof each === 'string') &&
    isKey(key) &&
    isTrustFiles(trust)
  );
}

/**
 * Whether an address names a file as its provider. Invitations must not do that, because they also
 * supply files: a comment in `revoked_keys` could be run as JavaScript.
 */
function namesProviderFile(address: string): boolean {
  return /provider=(?!"?(@[\w-]+\/)?\w[\w-]*"?(\s|$))/.test(address);
}

function isKey(value: unknown): boolean {
  const bytes = Buffer.from(String(value), 'base64');
  return [16, 24, 32].includes(bytes.length) && bytes.toString('base64') === value;
}

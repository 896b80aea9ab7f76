import { randomBytes } from 'node:crypto';
import { deflateSync, inflateSync } from 'node:zlib';
import { CommandError } from '@tserf/command';
import { tserfVersion } from '@tserf/core/internal';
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
  const { version = 1 } = Object(value);
  if (version !== 1)
    throw new CommandError(
      `the invitation is from a newer version of tserf: upgrade this machine, which has ${tserfVersion()}`,
    );
  if (!isInvitation(value)) throw incomplete();
  if (!value.join.every(fitsInvitation) || mayBeReference(value.name))
    throw new CommandError(
      'the invitation would choose code, a server or a local file for this machine to use, which "tserf init" never writes into one (the member that printed it may be compromised)',
    );
  return value;
}

/**
 * Whether an invitation may carry this join address: a host, or a built-in provider that asks its
 * usual server. Any other provider is code of the inviter's choice, which could even be a comment in
 * the invitation's `revoked_keys`. An `endpoint` would get requests with this machine's credentials.
 */
export function fitsInvitation(address: string): boolean {
  const builtIn = /^provider=(?:dns|aws|docker)(?: (?!endpoint=|host=)\w+=(?:[^\s"]*|"[^"\\]*"))*$/;
  return !mayBeReference(address) && (!address.includes('provider=') || builtIn.test(address));
}

/** In `agent.yaml`, a reference would let the inviter choose a file for the agent to read. */
function mayBeReference(text: string): boolean {
  return text.startsWith('${');
}

function isInvitation(value: unknown): value is Invitation {
  const { name, key, join, trust } = Object(value) as Readonly<Record<string, unknown>>;
  return (
    Array.isArray(join) &&
    [name, key, ...join].every((each) => typeof each === 'string') &&
    name !== '' &&
    isKey(key) &&
    isTrustFiles(trust)
  );
}

function isKey(value: unknown): boolean {
  const bytes = Buffer.from(String(value), 'base64');
  return [16, 24, 32].includes(bytes.length) && bytes.toString('base64') === value;
}

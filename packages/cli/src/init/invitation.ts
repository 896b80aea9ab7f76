import { deflateSync, inflateSync } from 'node:zlib';
import { CommandError } from '@tserf/command';
import { isTrustFiles, type TrustFiles } from '@tserf/signing';

/** All that a machine needs to become a member. */
export interface Invitation {
  /** The setting `trust_domain`, the primary gossip key, and the setting `retry_join`. */
  readonly name: string;
  readonly key: string;
  readonly join: readonly string[];
  /** The contents of the files. */
  readonly trust: TrustFiles;
}

/** One word for a shell. The checksum of the compression shows mistakes in copying. */
export function encodeInvitation(invitation: Invitation): string {
  return deflateSync(JSON.stringify(invitation)).toString('base64url');
}

/** @throws {CommandError} */
export function decodeInvitation(text: string): Invitation {
  const incomplete = (options?: ErrorOptions) =>
    new CommandError(
      'standard input has no complete invitation ("tserf init" on a member prints the command with it)',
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
      "the invitation would run a file as a provider (on the member, name only addresses and packages in 'retry_join')",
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

/** The invitation brings files of its own, and a comment in `revoked_keys` can be valid JavaScript. */
function namesProviderFile(address: string): boolean {
  return /provider=(?!"?(@[\w-]+\/)?\w[\w-]*"?(\s|$))/.test(address);
}

function isKey(value: unknown): boolean {
  const bytes = Buffer.from(String(value), 'base64');
  return [16, 24, 32].includes(bytes.length) && bytes.toString('base64') === value;
}

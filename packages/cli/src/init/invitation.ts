import { deflateSync, inflateSync } from 'node:zlib';
import { CommandError, readLike } from '@tserf/command';
import type { TrustFiles } from '@tserf/signing';

/** All that a machine needs to become a member. */
export interface Invitation {
  /** The settings `trust_domain`, `encrypt_key` and `retry_join`. */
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
  const sample = { name: '', key: '', join: [''], trust: { operators: '', 'revokedKeys?': '' } };
  try {
    const json = inflateSync(Buffer.from(text, 'base64url'), { maxOutputLength: 2 ** 22 });
    const invitation = readLike<Invitation>(json.toString(), sample);
    if (invitation !== undefined) return invitation;
  } catch {}
  throw new CommandError(
    'standard input has no complete invitation ("tserf init" on a member prints the command with it)',
  );
}

import { stat } from 'node:fs/promises';
import { readTextFile, systemErrorText } from '@tserf/core/internal';
import { readAllowedSigners, readKeyList } from '../ssh/allowed-signers.js';
import type { Trust } from './verify-command.js';

/** The paths or contents of the `operators` and `revoked_keys` files. */
export interface TrustFiles {
  readonly operators: string;
  readonly revokedKeys?: string | undefined;
}

/** Whether untrusted data has the shape of {@link TrustFiles}. */
export function isTrustFiles(value: unknown): value is TrustFiles {
  const { operators, revokedKeys = '' } = Object(value) as Readonly<Record<string, unknown>>;
  return typeof operators === 'string' && typeof revokedKeys === 'string';
}

/**
 * Reads the contents of the trust files at these paths.
 *
 * @throws {Error} If a file is unreadable or world-writable.
 */
export async function readTrustFiles({ operators, revokedKeys }: TrustFiles): Promise<TrustFiles> {
  return {
    operators: await read(operators),
    revokedKeys: revokedKeys && (await read(revokedKeys)),
  };
}

/** Nodes send both files in one response, which can have 1 MiB. */
export const trustLimitBytes = 1_000_000;

/** Says why the contents of the trust files are too large for `tserf operators`, if they are. */
export function trustSizeProblem(texts: TrustFiles): string | undefined {
  if (Buffer.byteLength(JSON.stringify(texts)) <= trustLimitBytes) return undefined;
  return 'the operators and revoked keys have more than 1 MB together (for many people, list a certificate authority)';
}

async function read(path: string): Promise<string> {
  // An odd byte in a key's comment must not lock the operators out.
  const [text, { mode }] = await Promise.all([readTextFile(path, 'none'), stat(path)]).catch(
    (cause) => {
      throw new Error(`cannot read ${path}: ${systemErrorText(cause)}`, { cause });
    },
  );
  if (mode & 0o002 && process.platform !== 'win32')
    throw new Error(`${path} is world-writable (run: chmod o-w ${path})`);
  return text;
}

/**
 * Parses the contents of the trust files. `paths` is only used in error messages.
 *
 * @throws {SshFormatError} With the path and number of an invalid line.
 */
export function parseTrust(texts: TrustFiles, paths?: TrustFiles): Trust {
  return {
    signers: readAllowedSigners(texts.operators, paths?.operators ?? 'operators'),
    revoked: readKeyList(texts.revokedKeys ?? '', paths?.revokedKeys ?? 'revoked_keys'),
  };
}

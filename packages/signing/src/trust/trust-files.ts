import { readFile, stat } from 'node:fs/promises';
import { systemErrorText } from '@tserf/core/internal';
import { readAllowedSigners, readKeyList } from '../ssh/allowed-signers.js';
import type { Trust } from './verify-command.js';

/** The paths of the files that say who may sign, or their contents. */
export interface TrustFiles {
  readonly operators: string;
  readonly revokedKeys?: string | undefined;
}

/** Checks the shape of untrusted data. */
export function isTrustFiles(value: unknown): value is TrustFiles {
  const { operators, revokedKeys = '' } = Object(value) as Readonly<Record<string, unknown>>;
  return typeof operators === 'string' && typeof revokedKeys === 'string';
}

/** @throws {Error} when a file cannot be read, or when all users may change it */
export async function readTrustFiles({ operators, revokedKeys }: TrustFiles): Promise<TrustFiles> {
  return {
    operators: await read(operators),
    revokedKeys: revokedKeys && (await read(revokedKeys)),
  };
}

async function read(path: string): Promise<string> {
  const [text, { mode }] = await Promise.all([readFile(path, 'utf8'), stat(path)]).catch(
    (cause) => {
      throw new Error(`cannot read ${path}: ${systemErrorText(cause)}`, { cause });
    },
  );
  if (mode & 0o002 && process.platform !== 'win32')
    throw new Error(`all users may change ${path} (chmod o-w ${path})`);
  return text;
}

/** @throws {SshFormatError} with the path and the line */
export function parseTrust(texts: TrustFiles, paths?: TrustFiles): Trust {
  return {
    signers: readAllowedSigners(texts.operators, paths?.operators ?? 'operators'),
    revoked: readKeyList(texts.revokedKeys ?? '', paths?.revokedKeys ?? 'revoked_keys'),
  };
}

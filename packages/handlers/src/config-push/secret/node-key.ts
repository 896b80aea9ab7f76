import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode, replaceFile } from '@tserf/core/internal';

/** The key pair with which this node receives secrets. */
export interface NodeKey {
  /** The private half: `AGE-SECRET-KEY-1…`. */
  readonly identity: string;
  /** `age1…` */
  readonly publicKey: string;
}

/** The returned function makes the key when it is first needed, so that machines from one image do not share it. */
export function nodeKeyIn(folder: string): () => Promise<NodeKey> {
  let key: Promise<NodeKey> | undefined;
  return () => {
    key ??= openKey(folder).catch((error) => {
      key = undefined;
      throw error;
    });
    return key;
  };
}

async function openKey(folder: string): Promise<NodeKey> {
  const { generateX25519Identity, identityToRecipient } = await import('age-encryption');
  const path = join(folder, 'secret.key');
  const text = await readFile(path, 'utf8').catch(async (error) => {
    if (errorCode(error) !== 'ENOENT') throw error;
    const line = `${await generateX25519Identity()}\n`;
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await replaceFile(path, line, 0o600);
    return line;
  });
  const identity = text.replace(/^#.*/gm, '').trim();
  // The errors of the library quote the key.
  const publicKey = await identityToRecipient(identity).catch(() => undefined);
  if (publicKey !== undefined) return { identity, publicKey };
  throw new Error(`${path} is damaged (delete it, and push the secrets again)`);
}

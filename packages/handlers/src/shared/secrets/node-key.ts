import { randomBytes } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { oneAtATime, replaceFile } from '@tserf/agent/plugin';
import { unlessMissing } from '../unless-missing.js';

/** The key pair with which this node receives secrets. */
export interface NodeKey {
  /** The private half: `AGE-SECRET-KEY-1…`. */
  readonly identity: string;
  /** `age1…` */
  readonly publicKey: string;
}

/** Two plugins that start together must not make a key each. */
const inTurn = oneAtATime();

/** Makes the key, unless it exists, and returns its path. Does not load the large library of age, which most agents never need. */
export function makeNodeKey(dir: string): Promise<string> {
  const path = join(dir, 'secret.key');
  return inTurn(async () => {
    if (await unlessMissing(stat(path))) return path;
    const { bech32 } = await import('@scure/base');
    const identity = bech32.encodeFromBytes('age-secret-key-', randomBytes(32)).toUpperCase();
    await replaceFile(path, `${identity}\n`, 0o600);
    return path;
  });
}

/** The returned function reads the key when it is first needed. */
export function nodeKeyIn(dir: string): () => Promise<NodeKey> {
  let key: Promise<NodeKey> | undefined;
  return () => {
    key ??= openKey(dir).catch((error) => {
      key = undefined;
      throw error;
    });
    return key;
  };
}

async function openKey(dir: string): Promise<NodeKey> {
  const { identityToRecipient } = await import('age-encryption');
  const path = await makeNodeKey(dir);
  // `tserf init` reads it, too, and must not wait at a pipe that the agent's user has put here.
  const about = await stat(path);
  const text = about.isFile() && about.size < 4_096 ? await readFile(path, 'utf8') : '';
  const identity = text.replace(/^#.*/gm, '').trim();
  // The errors of the library quote the key.
  const publicKey = await identityToRecipient(identity).catch(() => undefined);
  if (publicKey !== undefined) return { identity, publicKey };
  throw new Error(`${path} is damaged (delete it, and send the secrets again)`);
}

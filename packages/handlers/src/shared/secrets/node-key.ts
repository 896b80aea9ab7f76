import { randomBytes } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { createMutex, unlessMissing } from '@tserf/agent/experimental';
import { replaceFile, TserfError } from '@tserf/agent/plugin';

/** The key pair that this node uses to receive secrets. */
export interface NodeKey {
  /** The private half: `AGE-SECRET-KEY-1…`. */
  readonly identity: string;
  /** The public half: `age1…`. */
  readonly publicKey: string;
}

/** Serializes key creation, so that two plugins starting together don't each generate a key. */
const serialize = createMutex();

/**
 * Creates the node's key if it doesn't exist, and returns its path. The key is generated without
 * the age library, which is large and which most agents never need to load.
 */
export function ensureNodeKey(dir: string): Promise<string> {
  const path = join(dir, 'secret.key');
  return serialize(async () => {
    if (await unlessMissing(stat(path))) return path;
    const { bech32 } = await import('@scure/base');
    const identity = bech32.encodeFromBytes('age-secret-key-', randomBytes(32)).toUpperCase();
    await replaceFile(path, `${identity}\n`, 0o600);
    return path;
  });
}

/**
 * Returns a function that loads the node's key pair from `secret.key` in `dir`, creating the file
 * if it is missing. The key is cached after the first successful call. The function rejects if the
 * file is damaged or inaccessible.
 */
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

/** Whether a file has the form of a key. Unlike loading the key, this needs no library. */
export async function looksLikeNodeKey(path: string): Promise<boolean> {
  const identity = await readIdentity(path).catch(() => '');
  return /^AGE-SECRET-KEY-1[A-Z\d]{58}$/.test(identity);
}

async function openKey(dir: string): Promise<NodeKey> {
  const { identityToRecipient } = await import('age-encryption');
  const path = await ensureNodeKey(dir);
  const identity = await readIdentity(path);
  // Discard the library's error, because it quotes the key.
  const publicKey = await identityToRecipient(identity).catch(() => undefined);
  if (publicKey !== undefined) return { identity, publicKey };
  throw new TserfError(
    'DAMAGED',
    `${path} is damaged (delete it, restart the agent, and send the secrets again)`,
  );
}

async function readIdentity(path: string): Promise<string> {
  // Read only a small regular file. `tserf init` also runs this code, and must not block on a FIFO
  // planted by the agent's user.
  const stats = await stat(path);
  const text = stats.isFile() && stats.size < 4_096 ? await readFile(path, 'utf8') : '';
  return text.replace(/^#.*/gm, '').trim();
}

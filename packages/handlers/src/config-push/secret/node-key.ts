import { randomBytes } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode, replaceFile } from '@tserf/core/internal';

/** The key pair with which this node receives secrets. */
export interface NodeKey {
  /** The private half: `AGE-SECRET-KEY-1…`. */
  readonly identity: string;
  /** `age1…` */
  readonly publicKey: string;
}

/** Makes the key, unless it exists, and returns its path. Does not load the library, which most agents never need. */
export async function makeNodeKey(folder: string): Promise<string> {
  const path = join(folder, 'secret.key');
  await stat(path).catch((error) => {
    if (errorCode(error) !== 'ENOENT') throw error;
    return replaceFile(path, `${newIdentity()}\n`, 0o600);
  });
  return path;
}

/** 256 random bits in Bech32 (BIP 173), as age writes a private key. */
function newIdentity(): string {
  const words = [...randomBytes(52)].map((byte, index) => byte & (index < 51 ? 31 : 16));
  const prefix = [...Buffer.from('age-secret-key-')];
  const head = [...prefix.map((code) => code >> 5), 0, ...prefix.map((code) => code & 31)];
  const generator = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];
  const step = (sum: number, word: number) =>
    generator.reduce(
      (next, each, bit) => ((sum >> (25 + bit)) & 1 ? next ^ each : next),
      ((sum & 0x1ffffff) << 5) ^ word,
    );
  const checksum = [...head, ...words, 0, 0, 0, 0, 0, 1].reduce(step, 1);
  words.push(...[25, 20, 15, 10, 5, 0].map((shift) => (checksum >> shift) & 31));
  return `AGE-SECRET-KEY-1${words.map((word) => 'QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L'[word]).join('')}`;
}

/** The returned function reads the key when it is first needed. */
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
  const { identityToRecipient } = await import('age-encryption');
  const path = await makeNodeKey(folder);
  const identity = (await readFile(path, 'utf8')).replace(/^#.*/gm, '').trim();
  // The errors of the library quote the key.
  const publicKey = await identityToRecipient(identity).catch(() => undefined);
  if (publicKey !== undefined) return { identity, publicKey };
  throw new Error(`${path} is damaged (delete it, and push the secrets again)`);
}

import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  decodeText,
  errorCode,
  readAtMost,
  readTextFile,
  systemErrorText,
} from '@tserf/core/internal';
import { Ed25519Key, parsePrivateKey } from '@tserf/signing';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';
import { runOpenSsh, withPrivateDir } from './openssh.js';

const keyLimitBytes = 1_024 ** 2;

/** A private key file. */
export interface PrivateKeyFile {
  readonly path: string;
  /**
   * The contents, with the line endings that OpenSSH requires. CI secrets often lose the trailing
   * newline.
   */
  readonly text: string;
  /**
   * Whether ssh-keygen can use the file in place, meaning that `text` is its exact content and it
   * can be read again.
   */
  readonly isIntact: boolean;
  /** Why ssh would refuse the file. */
  readonly problem: string | undefined;
}

/**
 * Reads a private key. Resolves to undefined if the file is missing.
 *
 * @throws {CommandError} If the file is unreadable or is not a private key.
 */
export async function readPrivateKey(path: string): Promise<PrivateKeyFile | undefined> {
  const file = await open(path).catch((error) => {
    if (errorCode(error) !== 'ENOENT') throw new CommandError(systemErrorText(error));
  });
  if (file === undefined) return undefined;
  try {
    const stats = await file.stat();
    const content = await readAtMost(file.createReadStream({ autoClose: false }), keyLimitBytes);
    if (content === undefined) throw new CommandError('too large for a private key');
    const text = `${decodeText(content, 'none').trim().replaceAll('\r\n', '\n')}\n`;
    if (text === '\n') throw new CommandError('the file is empty');
    if (text.startsWith('PuTTY-User-Key-File-'))
      throw new CommandError(
        'a key in the format of PuTTY (in PuTTYgen, choose Conversions, Export OpenSSH key)',
      );
    if (!/^-----BEGIN .*PRIVATE KEY-----$/m.test(text))
      throw new CommandError('not a private key in OpenSSH, PEM or PKCS#8 format');
    const isExposed = stats.isFile() && stats.uid === process.getuid?.() && stats.mode & 0o077;
    const problem = isExposed ? `other users can access it (run: chmod 600 ${path})` : undefined;
    return { path, text, isIntact: stats.isFile() && content.equals(Buffer.from(text)), problem };
  } catch (error) {
    throw error instanceof CommandError ? error : new CommandError(systemErrorText(error));
  } finally {
    await file.close();
  }
}

/**
 * Reads the first line of a public key or certificate file. Returns undefined if the file is
 * missing or contains something else.
 */
export async function readPublicKey(path: string): Promise<string | undefined> {
  const text = await readTextFile(path, 'none').catch(() => '');
  return /^(?:ssh|ecdsa|sk)-\S+ AAAA.*/.exec(text.trim())?.[0];
}

/** Returns the type and the key, without the comment. */
export function withoutComment(line: string): string {
  return line.split(/\s+/, 2).join(' ');
}

/**
 * Returns the public key for a private key, or undefined if that would require the passphrase.
 *
 * @throws {CommandError} If ssh-keygen fails.
 */
export async function publicKeyOf(
  key: PrivateKeyFile,
  env: Io['env'],
): Promise<string | undefined> {
  const beside = await readPublicKey(`${key.path}.pub`);
  const described = parsePrivateKey(key.text);
  if (described === undefined) {
    if (beside !== undefined || key.text.includes('ENCRYPTED')) return beside;
    return derivePublicKey(key, env);
  }
  if (beside !== undefined && withoutComment(beside) === described.line) return beside;
  // The private part has the comment, which `tserf init` uses as the operator's name.
  return described.isEncrypted ? described.line : derivePublicKey(key, env);
}

/** Prompts for the passphrase if the key has one. */
export async function derivePublicKey(key: PrivateKeyFile, env: Io['env']): Promise<string> {
  const plain = Ed25519Key.read(key.text);
  if (plain !== undefined) return `${plain.line} ${plain.comment}`.trim();
  return withPrivateDir(async (dir) => {
    const path = key.isIntact && key.problem === undefined ? key.path : await copyTo(dir, key);
    return (await runOpenSsh('ssh-keygen', ['-y', '-f', path], { env, mayPrompt: true })).trim();
  });
}

/** Returns a path that `ssh-keygen -Y sign` accepts: the key's own, or that of a copy in `dir`. */
export async function pathForSigning(
  key: PrivateKeyFile,
  line: string,
  dir: string,
): Promise<string> {
  // ssh-keygen prefers the `.pub` file next to the key, and requires it for formats other than its
  // own.
  const seen = (await readPublicKey(`${key.path}.pub`)) ?? parsePrivateKey(key.text)?.line;
  if (key.isIntact && withoutComment(seen ?? '') === withoutComment(line)) return key.path;
  const path = await copyTo(dir, key);
  await writeFile(`${path}.pub`, `${line}\n`);
  return path;
}

async function copyTo(dir: string, { text }: PrivateKeyFile): Promise<string> {
  const path = join(dir, 'key');
  await writeFile(path, text, { mode: 0o600 });
  return path;
}

import { open, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode, systemErrorText } from '@tserf/core/internal';
import { describePrivateKey } from '@tserf/signing';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';
import { runOpenSsh, withPrivateDir } from './openssh.js';

/** A file with a private key. */
export interface PrivateKeyFile {
  readonly path: string;
  /** With the line endings that OpenSSH needs. Secrets of CI systems often lose the last one. */
  readonly text: string;
  /** Whether ssh-keygen can use the file where it is: `text` is its exact content, and it can be read again. */
  readonly isIntact: boolean;
  /** Why ssh would refuse the file. */
  readonly problem: string | undefined;
}

/**
 * Reads a private key. Resolves to undefined if the file is missing.
 *
 * @throws {CommandError}
 */
export async function readPrivateKey(path: string): Promise<PrivateKeyFile | undefined> {
  const file = await open(path).catch((error) => {
    if (errorCode(error) !== 'ENOENT') throw new CommandError(systemErrorText(error));
  });
  if (file === undefined) return undefined;
  try {
    const stats = await file.stat();
    const content = await file.readFile('utf8');
    const text = `${content.trim().replaceAll('\r\n', '\n')}\n`;
    if (text === '\n') throw new CommandError('the file is empty');
    if (!/^-----BEGIN .*PRIVATE KEY-----$/m.test(text))
      throw new CommandError('it is not a private key in the format of OpenSSH, PEM or PKCS#8');
    const isExposed = stats.isFile() && stats.uid === process.getuid?.() && stats.mode & 0o077;
    const problem = isExposed ? `other users can access it (run: chmod 600 ${path})` : undefined;
    return { path, text, isIntact: stats.isFile() && text === content, problem };
  } catch (error) {
    throw error instanceof CommandError ? error : new CommandError(systemErrorText(error));
  } finally {
    await file.close();
  }
}

/** The first line of a file with a public key or a certificate; undefined if the file is missing or has something else. */
export async function readPublicKey(path: string): Promise<string | undefined> {
  const text = await readFile(path, 'utf8').catch(() => '');
  return /^(?:ssh|ecdsa|sk)-\S+ AAAA.*/.exec(text.trim())?.[0];
}

/** The type and the key, without the comment. */
export function withoutComment(line: string): string {
  return line.split(/\s+/, 2).join(' ');
}

/**
 * The public half of a key. Undefined if only its passphrase would reveal it.
 *
 * @throws {CommandError}
 */
export async function publicHalf(key: PrivateKeyFile, env: Io['env']): Promise<string | undefined> {
  const beside = await readPublicKey(`${key.path}.pub`);
  const described = describePrivateKey(key.text);
  if (described === undefined) {
    if (beside !== undefined || key.text.includes('ENCRYPTED')) return beside;
    return derivePublicHalf(key, env);
  }
  if (beside !== undefined && withoutComment(beside) === described.line) return beside;
  // ssh-keygen also finds the comment, which `tserf init` takes as the name of the operator.
  return described.isEncrypted ? described.line : derivePublicHalf(key, env);
}

/** Asks for the passphrase if the key has one. */
export function derivePublicHalf(key: PrivateKeyFile, env: Io['env']): Promise<string> {
  return withPrivateDir(async (dir) => {
    const path = key.isIntact && key.problem === undefined ? key.path : await copyTo(dir, key);
    return (await runOpenSsh('ssh-keygen', ['-y', '-f', path], { env, mayPrompt: true })).trim();
  });
}

/** A path at which `ssh-keygen -Y sign` accepts the key: its own, or that of a copy in `dir`. */
export async function pathForSigning(
  key: PrivateKeyFile,
  line: string,
  dir: string,
): Promise<string> {
  if (key.problem !== undefined) throw new CommandError(key.problem);
  // ssh-keygen prefers the file beside the key, and needs it for formats other than its own.
  const seen = (await readPublicKey(`${key.path}.pub`)) ?? describePrivateKey(key.text)?.line;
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

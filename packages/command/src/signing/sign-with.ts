import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Ed25519Key, signatureWithKey } from '@tserf/signing';
import type { Io } from '../output/io.js';
import { CommandError, printLine, showValue } from '../output/output.js';
import type { Identity } from './identities.js';
import { pathForSigning } from './key-file.js';
import { runOpenSsh, withPrivateDir } from './openssh.js';

/**
 * Signs with `ssh-keygen -Y sign`, which prompts for a passphrase or PIN if needed. An Ed25519 key
 * file without a passphrase needs no OpenSSH. Resolves to the binary signature.
 *
 * @throws {CommandError} If the key file is exposed to other users, or ssh-keygen fails.
 */
export async function signWith(
  { name, line, signingLine, file, env }: Identity,
  { message, role }: { readonly message: string; readonly role: string },
  { stderr }: Pick<Io, 'stderr'>,
): Promise<Buffer> {
  if (file?.problem !== undefined) throw new CommandError(file.problem);
  const publicKey = Buffer.from(line.split(/\s+/)[1] ?? '', 'base64');
  const plain = file && Ed25519Key.read(file.text);
  if (plain !== undefined) return signatureWithKey(plain.sign(message, role), publicKey);
  return withPrivateDir(async (dir) => {
    const key = file ? await pathForSigning(file, signingLine, dir) : join(dir, 'agent.pub');
    if (file === undefined) await writeFile(key, `${signingLine}\n`);
    const messagePath = join(dir, 'message');
    await writeFile(messagePath, message);
    if (line.startsWith('sk-')) printLine(stderr, `Touch your security key (${showValue(name)})`);
    const args = ['-q', '-Y', 'sign', '-f', key, '-n', role, messagePath];
    await runOpenSsh('ssh-keygen', args, { env, mayPrompt: true });
    const armored = await readFile(`${messagePath}.sig`, 'utf8');
    const signature = Buffer.from(armored.replace(/^-----.*$/gm, ''), 'base64');
    return signatureWithKey(signature, publicKey);
  });
}

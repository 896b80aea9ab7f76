import { execFile } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorCode } from '@tserf/core/internal';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';

/** An SSH key or a certificate of the user. */
export interface Identity {
  /** As in a `.pub` file. */
  readonly line: string;
  /** The file for ssh-keygen; undefined for a key in ssh-agent. */
  readonly path?: string;
}

/** The keys in ssh-agent, which need no passphrase, and then those in `~/.ssh`. */
export async function findIdentities({ env }: Pick<Io, 'env'>): Promise<Identity[]> {
  const listed = await runOpenSsh('ssh-add', ['-L'], '', env).catch(() => '');
  const identities: Identity[] = listed.split('\n').flatMap((line) => (line ? { line } : []));
  const dir = join(env['HOME'] || homedir(), '.ssh');
  const names: readonly string[] = await readdir(dir).catch(() => []);
  for (const name of names.filter((each) => each.endsWith('.pub'))) {
    // Without its private half, it is the key of somebody else.
    if (!names.includes(name.replace(/(-cert)?\.pub$/, ''))) continue;
    const path = join(dir, name);
    identities.push({ path, line: (await readFile(path, 'utf8').catch(() => '')).trim() });
  }
  // Jobs in CI often have only the private half, which is enough for ssh.
  for (const name of names.filter((each) => /^id_\w+$/.test(each))) {
    if (names.includes(`${name}.pub`)) continue;
    const path = join(dir, name);
    const args = ['-y', '-P', '', '-f', path];
    const line = (await runOpenSsh('ssh-keygen', args, '', env).catch(() => '')).trim();
    if (line) identities.push({ path, line });
  }
  return identities;
}

/** Signs with `ssh-keygen -Y sign`, which asks for a passphrase or a touch itself. Resolves to the binary signature. */
export async function signWith(
  { path, line = '' }: Partial<Identity>,
  { message, role }: { readonly message: string; readonly role: string },
  io: Pick<Io, 'env' | 'stderr'>,
): Promise<Buffer> {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-sign-'));
  try {
    const file = path ?? join(dir, 'key.pub');
    if (path === undefined) await writeFile(file, line);
    const publicKey = line || (await readFile(`${file}.pub`, 'utf8').catch(() => ''));
    if (publicKey.startsWith('sk-')) io.stderr.write('Touch your security key\n');
    const args = ['-q', '-Y', 'sign', '-f', file, '-n', role];
    const armored = await runOpenSsh('ssh-keygen', args, message, io.env);
    return Buffer.from(armored.replace(/^-----.*$/gm, ''), 'base64');
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

function runOpenSsh(program: string, args: string[], input: string, env: Io['env']) {
  return new Promise<string>((resolve, reject) => {
    const child = execFile(program, args, { env }, (error, output, errors) => {
      if (error === null) return resolve(output);
      const isMissing = errorCode(error) === 'ENOENT';
      const reason = isMissing ? `${program} is missing (install openssh-client)` : errors.trim();
      reject(new CommandError(`cannot sign the command: ${reason}`));
    });
    // The exit status tells why the program did not read.
    child.stdin?.on('error', () => {}).end(input);
  });
}

import { spawn } from 'node:child_process';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorCode } from '@tserf/core/internal';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';

/**
 * Runs an OpenSSH tool and resolves to its output. The tool never inherits stdin, which may be
 * meant for `tserf exec`.
 *
 * @throws {CommandError} With the tool's error output.
 */
export async function runOpenSsh(
  program: 'ssh' | 'ssh-add' | 'ssh-keygen',
  args: readonly string[],
  { env, mayPrompt = false }: { readonly env: Io['env']; readonly mayPrompt?: boolean },
): Promise<string> {
  // Connect stdin to the terminal. Otherwise ssh-keygen would prompt through a graphical askpass
  // helper, which may not be installed.
  const terminal = mayPrompt ? await open('/dev/tty', 'r').catch(() => undefined) : undefined;
  try {
    return await new Promise<string>((resolve, reject) => {
      const child = spawn(program, args, {
        env,
        stdio: [terminal?.fd ?? 'ignore', 'pipe', 'pipe'],
      });
      let output = '';
      let errors = '';
      child.stdout?.setEncoding('utf8').on('data', (text) => {
        output += text;
      });
      child.stderr?.setEncoding('utf8').on('data', (text) => {
        errors += text;
      });
      child.once('error', (error) => {
        const isMissing = errorCode(error) === 'ENOENT';
        const reason = isMissing ? `${program} is missing (install openssh-client)` : error.message;
        reject(new CommandError(reason));
      });
      child.once('close', (status) => {
        if (status === 0) resolve(output);
        else reject(new CommandError(errors.trim().replace(/\s*\n\s*/g, '; ')));
      });
    });
  } finally {
    await terminal?.close();
  }
}

/**
 * Calls `use` with a temporary directory that only the current user can read, and removes it
 * afterward.
 */
export async function withPrivateDir<T>(use: (dir: string) => Promise<T>): Promise<T> {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-sign-'));
  try {
    return await use(dir);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

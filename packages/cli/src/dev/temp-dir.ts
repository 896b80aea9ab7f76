// Everything that a cluster writes is in one private directory:
//
//   dev-1/, …    the agents' home directories
//   data/        their state
//   key          a throwaway SSH key
//   operators    who may sign commands: that key, and the user's own
//   bin/tserf    this installation's command
//   env          a shell script that prepares another terminal
import { rmSync } from 'node:fs';
import { mkdir, mkdtemp, realpath, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Io } from '@tserf/command';
import { shellWord } from '@tserf/core/internal';
import { Ed25519Key } from '@tserf/signing';
import { findOperators, operatorsFile } from '../init/first-operators.js';

export const TRUST_DOMAIN = 'dev';

export const operatorsPath = (dir: string) => join(dir, 'operators');
export const binDir = (dir: string) => join(dir, 'bin');
export const envPath = (dir: string) => join(dir, 'env');

/** The relative path is the same from `src/dev` and from `dist/bundle`. */
const program = fileURLToPath(new URL('../../bin/tserf.js', import.meta.url));

/** Creates the directory for the duration of `work`. Other terminals will connect to `rpcAddr`. */
export async function withTempDir<T>(
  rpcAddr: string,
  io: Io,
  work: (dir: string) => Promise<T>,
): Promise<T> {
  const { operators } = await findOperators([], io);
  const throwaway = Ed25519Key.generate();
  operators.set(throwaway.line, 'dev');

  const dir = await realpath(await mkdtemp(join(tmpdir(), 'tserf-dev-')));
  // The process exits at once if its output is closed.
  const remove = () => removeTempDir(dir);
  process.once('exit', remove);
  try {
    await writeFile(operatorsPath(dir), operatorsFile(operators), { mode: 0o600 });
    await writeFile(join(dir, 'key'), throwaway.privateFile(), { mode: 0o600 });
    await mkdir(binDir(dir));
    const command = `#!/bin/sh\nexec ${shellWord(process.execPath)} ${shellWord(program)} "$@"\n`;
    await writeFile(join(binDir(dir), 'tserf'), command, { mode: 0o700 });
    const lines = [
      `cd ${shellWord(process.cwd())}`,
      `export PATH=${shellWord(binDir(dir))}:"$PATH"`,
      `export TSERF_RPC_ADDR=${rpcAddr}`,
      `export TSERF_TRUST_DOMAIN=${TRUST_DOMAIN}`,
      `export TSERF_IDENTITY=${shellWord(join(dir, 'key'))}`,
      // Each run has new keys for secrets, which must not be pinned in the user's own file.
      `export TSERF_RECIPIENTS=${shellWord(join(dir, 'recipients'))}`,
    ];
    await writeFile(envPath(dir), `${lines.join('\n')}\n`);
    return await work(dir);
  } finally {
    process.off('exit', remove);
    remove();
  }
}

export function removeTempDir(dir: string): void {
  rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
}

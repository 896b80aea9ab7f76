import { spawn } from 'node:child_process';
import { mkdirSync, statSync } from 'node:fs';
import { constants, homedir } from 'node:os';
import { join } from 'node:path';
import { OperationError } from '@tserf/core/internal';
import { type Instance, labelOf } from './instance.js';

export interface SshOptions {
  /** By default `ubuntu`. */
  readonly user?: string | undefined;
  /** By default 22. */
  readonly port?: number | undefined;
  /** File with the private key. By default those of `ssh`. */
  readonly identityFile?: string | undefined;
  /** By default a shell. */
  readonly command?: readonly string[] | undefined;
}

/**
 * Connects this terminal to an instance with the program `ssh`, and resolves with its exit code. Rejects with `OperationError` if
 * there is no way to connect.
 */
export async function openSsh(instance: Instance, options: SshOptions = {}): Promise<number> {
  const args = sshArguments(instance, options);
  // Without the directory, ssh would forget the keys of the instances.
  mkdirSync(join(homedir(), '.ssh'), { recursive: true, mode: 0o700 });
  return new Promise((resolve, reject) => {
    const child = spawn('ssh', args, { stdio: 'inherit' });
    child.once('error', (cause) => {
      const remedy = 'install OpenSSH: apt-get install openssh-client';
      reject(new OperationError('FAILED', `cannot run ssh: ${cause.message}`, { cause, remedy }));
    });
    child.once('exit', (code, signal) =>
      resolve(code ?? 128 + constants.signals[signal ?? 'SIGHUP']),
    );
  });
}

/** The arguments of `ssh`. Rejects a key file that others can read, as ssh does, but with a way out. */
export function sshArguments(
  instance: Instance,
  { user = 'ubuntu', port = 22, identityFile, command = [] }: SshOptions,
): readonly string[] {
  const { id, state, publicAddress, privateAddress } = instance;
  // Stopped instances keep their private address.
  if (state !== 'running') {
    const remedy = state === 'stopped' ? `tserf aws start ${id}` : undefined;
    throw new OperationError('FAILED', `${labelOf(instance)} is ${state}`, { remedy });
  }
  const address = publicAddress ?? privateAddress;
  if (address === undefined)
    throw new OperationError('FAILED', `${labelOf(instance)} has no address`);
  if (identityFile !== undefined) checkKeyFile(identityFile);
  return [
    ...(identityFile === undefined ? [] : ['-i', identityFile]),
    ...['-p', `${port}`],
    // The first connection trusts the instance. The alias keeps its key apart: AWS gives addresses to other instances later.
    ...['-o', 'StrictHostKeyChecking=accept-new', '-o', `HostKeyAlias=${id}`],
    ...['-o', `UserKnownHostsFile="${join(homedir(), '.ssh', 'tserf_known_hosts')}"`],
    ...['-o', 'ConnectTimeout=15'],
    // What follows is no option, whatever it begins with.
    '--',
    `${user}@${address}`,
    ...command,
  ];
}

/** Throws `OperationError` if the private key is missing, or if others can read it: `ssh` would ignore it. */
export function checkKeyFile(file: string): void {
  let mode: number;
  try {
    ({ mode } = statSync(file));
  } catch (cause) {
    throw new OperationError('NOT_FOUND', `cannot read the key: ${(cause as Error).message}`, {
      cause,
    });
  }
  if (process.platform !== 'win32' && (mode & 0o077) !== 0) {
    throw new OperationError('INVALID', `others may read the key in ${file}`, {
      remedy: `chmod 600 ${file}`,
    });
  }
}

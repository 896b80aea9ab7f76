import { spawn } from 'node:child_process';
import { mkdirSync, statSync } from 'node:fs';
import { constants, homedir } from 'node:os';
import { join } from 'node:path';
import { OperationError } from '@tserf/core/internal';
import { type Instance, labelOf } from './instance.js';

export interface SshOptions {
  /** Defaults to `ubuntu`. */
  readonly user?: string | undefined;
  /** Defaults to 22. */
  readonly port?: number | undefined;
  /** Path of the private key. Defaults to the keys that `ssh` normally tries. */
  readonly identityFile?: string | undefined;
  /** The remote command. Defaults to an interactive shell. */
  readonly command?: readonly string[] | undefined;
}

/**
 * Runs `ssh` to an instance in the current terminal and resolves to its exit code.
 *
 * @throws {OperationError} If the instance isn't running or has no address, the key file is
 *   unusable, or `ssh` can't be started.
 */
export async function openSsh(instance: Instance, options: SshOptions = {}): Promise<number> {
  const args = sshArguments(instance, options);
  // ssh can't save host keys if this directory is missing.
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

/**
 * Builds the `ssh` arguments. Like `ssh`, it rejects a key file that other users can read, but it
 * also suggests a fix.
 */
export function sshArguments(
  instance: Instance,
  { user = 'ubuntu', port = 22, identityFile, command = [] }: SshOptions,
): readonly string[] {
  const { id, state, publicAddress, privateAddress } = instance;
  // Check the state explicitly, because stopped instances keep their private address.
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
    // Trust on first use. The host key is stored under the instance ID, because AWS reuses
    // addresses.
    ...['-o', 'StrictHostKeyChecking=accept-new', '-o', `HostKeyAlias=${id}`],
    ...['-o', `UserKnownHostsFile="${join(homedir(), '.ssh', 'tserf_known_hosts')}"`],
    ...['-o', 'ConnectTimeout=15'],
    // Prevents a user name or command that starts with a dash from being parsed as an option.
    '--',
    `${user}@${address}`,
    ...command,
  ];
}

/**
 * Throws `OperationError` if the private key is missing or accessible to other users, in which case
 * `ssh` would ignore it.
 */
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
    throw new OperationError('INVALID', `other users can read the key in ${file}`, {
      remedy: `chmod 600 ${file}`,
    });
  }
}

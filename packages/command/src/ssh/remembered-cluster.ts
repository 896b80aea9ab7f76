import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorText, expandHome } from '@tserf/core/internal';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';
import { isSshAddress, type SshAddress } from './address.js';

/** The cluster that `tserf setup` has last set up. */
export interface RememberedCluster {
  /** Its trust domain. */
  readonly name: string;
  readonly address: SshAddress;
}

/** Returns the path of the file that holds the remembered cluster, or undefined if there is none. */
export function clusterFile(env: Io['env']): string | undefined {
  const given = env['TSERF_CLUSTER_FILE'];
  if (given) return given === 'none' ? undefined : expandHome(given);
  // Only `env` is consulted, so that a command under test cannot reach the user's real cluster.
  const home = env['HOME'] || env['USERPROFILE'];
  const dir = env['XDG_CONFIG_HOME'] || (home && join(home, '.config'));
  // An agent may read the .json files in this directory, so the name has no extension.
  return dir ? join(dir, 'tserf', 'cluster') : undefined;
}

/**
 * Reads the remembered cluster, if there is one.
 *
 * @throws {CommandError} If its file is unreadable or invalid.
 */
export function readRememberedCluster(env: Io['env']): RememberedCluster | undefined {
  const file = clusterFile(env);
  if (file === undefined || !existsSync(file)) return undefined;
  try {
    const { name, address } = Object(JSON.parse(readFileSync(file, 'utf8')));
    if (typeof name !== 'string' || typeof address !== 'string' || !isSshAddress(address))
      throw new Error('expected {"name": "NAME", "address": "ssh://USER@HOST"}');
    return { name, address };
  } catch (cause) {
    throw new CommandError(`cannot read ${file}: ${errorText(cause)} (fix or delete it)`, {
      cause,
    });
  }
}

import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Io } from '../output/io.js';

/** The configuration directory of the system service. */
export const systemConfigDir = '/etc/tserf';

/** Returns the current user's configuration directory, where `tserf init` writes by default. */
export function configDir(env: Io['env']): string {
  if (process.geteuid?.() === 0) return systemConfigDir;
  return join(env['XDG_CONFIG_HOME'] || join(env['HOME'] || homedir(), '.config'), 'tserf');
}

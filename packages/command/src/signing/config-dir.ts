import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Io } from '../output/io.js';

/** The service of the packages reads its configuration here. */
export const serviceFolder = '/etc/tserf';

/** Where `tserf init` writes by default. */
export function configFolder(env: Io['env']): string {
  if (process.geteuid?.() === 0) return serviceFolder;
  return join(env['XDG_CONFIG_HOME'] || join(env['HOME'] || homedir(), '.config'), 'tserf');
}

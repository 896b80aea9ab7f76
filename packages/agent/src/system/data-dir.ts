import { homedir } from 'node:os';
import { join } from 'node:path';
import { unescape as unescapeName } from 'node:querystring';
import type { SystemConfig } from './settings.js';

/**
 * Returns the directory for the persistent state of an agent or one of its handlers. It may not
 * exist yet.
 */
export function dataDirOf(
  { dataDir, node }: Pick<SystemConfig, 'dataDir'> & { readonly node: string },
  handler = '',
): string {
  return join(dataDir ?? defaultDataDir(process.env), dirName(node), dirName(handler));
}

/** Returns the node whose directory in `data_dir` has this name, if it is one. */
export function nodeOfDir(name: string): string | undefined {
  const node = unescapeName(name);
  return dirName(node) === name ? node : undefined;
}

/** systemd sets STATE_DIRECTORY to a colon-separated list of the service's directories. */
function defaultDataDir({ STATE_DIRECTORY, XDG_STATE_HOME }: NodeJS.ProcessEnv): string {
  const [ofService] = STATE_DIRECTORY?.split(':') ?? [];
  return ofService || join(XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'tserf');
}

/**
 * Escapes a name, which may contain any character, including a slash. Lone surrogates become
 * replacement characters.
 */
function dirName(name: string): string {
  const encoded = encodeURIComponent(Buffer.from(name).toString()).replace(/^\./, '%2E');
  if (process.platform !== 'win32') return encoded;
  return encoded.replace(refusedByWindows, (each) => `%${Buffer.from(each).toString('hex')}`);
}

/** Matches an asterisk, a trailing dot, or the first letter of a reserved device name. */
const refusedByWindows = /\*|\.$|^(?=(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$))./gi;

import { homedir } from 'node:os';
import { join } from 'node:path';
import type { SystemConfig } from './settings.js';

/** Where the agent, or one of its handlers, keeps what must survive a restart. It may not exist yet. */
export function dataDirOf(
  { dataDir, node }: Pick<SystemConfig, 'dataDir'> & { readonly node: string },
  handler = '',
): string {
  return join(dataDir ?? defaultDataDir(process.env), dirName(node), dirName(handler));
}

/** systemd names the directory of a service in STATE_DIRECTORY; there may be several, separated by colons. */
function defaultDataDir({ STATE_DIRECTORY, XDG_STATE_HOME }: NodeJS.ProcessEnv): string {
  const [ofService] = STATE_DIRECTORY?.split(':') ?? [];
  return ofService || join(XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'tserf');
}

/** Names may contain any character, such as a slash. Half of a surrogate pair becomes a replacement character. */
function dirName(name: string): string {
  const encoded = encodeURIComponent(Buffer.from(name).toString()).replace(/^\./, '%2E');
  if (process.platform !== 'win32') return encoded;
  return encoded.replace(refusedByWindows, (each) => `%${Buffer.from(each).toString('hex')}`);
}

/** An asterisk, a dot at the end, and the first letter of a device's name. */
const refusedByWindows = /\*|\.$|^(?=(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$))./gi;

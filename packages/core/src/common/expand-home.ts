import { homedir } from 'node:os';

/**
 * Replaces a leading `~` with the home directory. A shell does that only at the start of a word, so
 * not in `-flag=~/file`, and never in a configuration file. `~user` is left as it is.
 */
export function expandHome(path: string): string {
  return path.replace(process.platform === 'win32' ? /^~(?=$|[\\/])/ : /^~(?=$|\/)/, () =>
    homedir(),
  );
}

// A package that is upgraded on disk stays in memory as it was. Code that is loaded from it later,
// in another thread, would mix two versions.
import { sep } from 'node:path';
import { packageOf } from './installation.js';
import { TserfError } from './tserf-error.js';

/** The version of each package's directory when this thread first used it. */
const loaded = new Map<string, { readonly name: string; readonly version: string }>();

/** Notes that a module is in use, and returns the version of its package that is. */
export function noteLoaded(file: string): string | undefined {
  const found = packageOf(file);
  return found && loaded.getOrInsert(found.dir, found).version;
}

/** @throws {TserfError} If the module's package is no longer the version that was loaded. */
export function refuseChanged(file: string): void {
  for (const [dir, { name, version }] of loaded) {
    // tserf has to keep working while it upgrades itself, and then restarts.
    if (name.startsWith('@tserf/') || !file.startsWith(dir + sep)) continue;
    const now = packageOf(dir + sep);
    if (now?.dir === dir && now.version === version) continue;
    const change = now?.dir === dir ? `${now.version} is installed now` : 'it has been removed';
    throw new TserfError(
      'FAILED',
      `${name} ${version} is running, but ${change} (restart the agent)`,
    );
  }
}

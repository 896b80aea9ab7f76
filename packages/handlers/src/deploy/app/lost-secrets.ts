// See docs/guides/backup.md, "If something is missing".

import { shortList } from '@tserf/agent/experimental';
import type { AppContext } from './app.js';
import type { Runtime } from './runtime.js';
import type { Settings } from './settings.js';

/**
 * Describes secrets that an app has had, or may have had, and that the cluster has no record of. The
 * runtime keeps the record that it had any, because all of `data_dir` may be lost or outdated.
 *
 * @param active The settings that the app runs with, if they are known.
 */
export async function lostSecrets(
  { name, secrets }: AppContext,
  runtime: Runtime,
  active: Settings | undefined,
): Promise<string | undefined> {
  const unrecorded = await secrets.unrecorded();
  if (unrecorded === undefined) return undefined;
  const remedy = `restore data_dir, or run "tserf secret set ${name}"`;
  const forget = `"tserf deploy forget ${name}/secrets"`;
  if (unrecorded === 'spec') {
    const held = shortList(Object.keys(await secrets.values()), 5);
    return `${name} has secrets that the cluster has no record of, and that a new node would lack: ${remedy} for ${held} (to do without them, run ${forget})`;
  }

  const isUnknownApp = unrecorded === 'app' && active === undefined;
  const names = Object.keys(active?.secrets ?? {});
  const hadSecrets = names.length > 0 || (await runtime.hadSecrets());
  if (!hadSecrets && !(isUnknownApp && (await runtime.hasOnlyData?.()))) return undefined;
  if (unrecorded === 'values')
    return `${name} has run with secrets, but data_dir is from before they were set: ${remedy} for all of them (to do without them, run ${forget})`;
  if (names.length > 0)
    return `${name} has lost its secrets: ${remedy} for ${shortList(names, 5)} (to do without them, run ${forget})`;
  if (hadSecrets)
    return `${name} has run with secrets, which are lost: ${remedy} for all of them (to do without them, run ${forget})`;
  return `${name} has data from an earlier deploy, but no record of whether it had secrets: if it needs none, run ${forget}; otherwise ${remedy} for all of them`;
}

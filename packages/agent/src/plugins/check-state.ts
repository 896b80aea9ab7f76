import { resolve } from 'node:path';
import { parseTrust, readTrustFiles, type TrustFiles, verifyCommand } from '@tserf/signing';
import { StateCheck, type StateFindings, uncheckedNote } from '../state/state-check.js';
import { reasonOf } from '../system/reason-of.js';
import type { StateCheckContext } from './define-handler.js';
import { loadPlugin, type PluginConfig } from './load-plugin.js';

/** One plugin's state, as plain data for the thread that checks it. */
export interface StateToCheck {
  readonly config: PluginConfig;
  readonly dir: string;
  /** Undefined without the `operators` setting. */
  readonly trustFiles: TrustFiles | undefined;
}

/** Runs a plugin's `checkState`. If that throws, the findings so far are kept, with a note. */
export async function checkPluginState({
  config,
  dir,
  trustFiles,
}: StateToCheck): Promise<StateFindings> {
  const check = new StateCheck();
  const readTrust = async (files: TrustFiles) => parseTrust(await readTrustFiles(files), files);
  let trust: ReturnType<typeof readTrust> | undefined;
  try {
    const { definition, options } = await loadPlugin(config);
    const context: StateCheckContext = {
      options,
      dir,
      stateFile: (path, format, given) => check.open(resolve(dir, path), format, given),
      stateDirectory: (path, format) => check.openDirectory(resolve(dir, path), format),
      async verify(text) {
        if (trustFiles === undefined) return undefined;
        trust ??= readTrust(trustFiles);
        return verifyCommand(text, await trust);
      },
      refuse: (problem) => void check.findings.problems.push(`${dir}: ${problem}`),
    };
    await definition.checkState?.(context);
  } catch (error) {
    check.findings.notes.push(uncheckedNote(dir, reasonOf(error)));
  }
  return check.findings;
}

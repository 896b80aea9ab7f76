// What `tserf config check` does with the state of a rollout plugin. It changes nothing.

import { join } from 'node:path';
import { errorCode, type StateCheckContext } from '@tserf/agent/experimental';
import { printable, shellWord, TserfError } from '@tserf/agent/plugin';
import { savedRolloutFormat } from '../coordinator/saved-rollout.js';
import { migrationsFormat } from '../desired-state/migrations.js';
import { originalsFormat } from '../desired-state/originals.js';
import { specsFormat } from '../desired-state/spec-store.js';
import { openExecutorFiles } from '../executor/executor-files.js';
import { historyFormat } from '../history/history-store.js';
import { type Signed, signedText } from '../protocol/envelope.js';
import { isFlagSpec } from '../protocol/flag-specs.js';
import type { Content } from '../protocol/kind.js';
import { compare, endsStop } from '../protocol/precedence.js';
import { readSpec } from '../protocol/read-spec.js';
import { hasVersion, isForAll, isKept, type Spec } from '../protocol/spec.js';
import { readEntries } from '../store/jobs.js';
import { engineState } from './agent-host.js';
import type { RolloutPluginSettings, StoredRollouts } from './definition.js';

type Settings = RolloutPluginSettings<object, Content>;
type Context = StateCheckContext<{ readonly unsigned: boolean }>;

/** Checks the engine's files and the desired state, and then lets the kind check its own. */
export async function checkState(settings: Settings, context: Context): Promise<void> {
  const state = engineState(context);
  const specsFile = await state.stateFile('specs.json', specsFormat);
  await state.stateFile('history.json', historyFormat);
  await state.stateDirectory('originals', originalsFormat);
  await state.stateDirectory('migrations', migrationsFormat);
  await state.stateDirectory('running', savedRolloutFormat);
  const { admissions, journals } = await openExecutorFiles(state);
  const specs = specsFile.salvaged.flatMap((envelope) => readSpec(envelope) ?? []);

  const stored: StoredRollouts = {
    specs,
    readFiles(manifest, limits) {
      try {
        const storeDir = join(context.dir, 'content');
        return readEntries({ storeDir, manifest, limits, isReadOnly: true });
      } catch (error) {
        const isMissing =
          error instanceof TserfError ? error.code === 'DAMAGED' : errorCode(error) === 'ENOENT';
        if (isMissing) return undefined;
        throw error;
      }
    },
    async requireLasting(spec, what, command) {
      const credential = await expiringCredential(spec, context);
      if (credential === undefined) return;
      context.refuse(
        printable(
          `${what} depends on ${credential}, which has an expiry, so this version would reject it. Before you upgrade, run this with a key that doesn't expire: ${command}`,
        ),
      );
    },
    isAppliedByOldAgent(resource) {
      const admission = admissions.find(resource)?.value;
      return admission?.isFinished === false && isFlagSpec(admission.envelope.spec.command);
    },
  };
  for (const spec of specs) {
    const command = repeatCommand(settings, spec);
    if (command === undefined) continue;
    const isStopped = specs.some((each) => each.type === 'stop' && each.resource === spec.resource);
    const caution = hasVersion(spec) && isStopped ? ' (that starts it, so then stop it again)' : '';
    await stored.requireLasting(spec, describe(spec), command + caution);
  }
  for (const stop of specs.filter(({ type }) => type === 'stop')) {
    const { resource } = stop;
    const installed = readSpec(journals.find(resource)?.value?.actual);
    if (installed === undefined || compare(installed, stop) > 0 || !isPartlyEnded(stop, specs))
      continue;
    const command = (action: string) =>
      `"tserf ${settings.kind.command} ${action} ${shellWord(resource)}"`;
    context.refuse(
      printable(
        `${resource} was stopped, and then started only on other nodes. This version would start it here too, because its stops and starts apply to all nodes. Before you upgrade, run ${command('start')} or ${command('stop')}`,
      ),
    );
  }
  await settings.checkState?.(context, stored);
}

/** With flags, a version for some nodes ended a stop only on those. */
function isPartlyEnded(stop: Spec, specs: readonly Spec[]): boolean {
  const ending = specs.filter((spec) => spec.resource === stop.resource && endsStop(spec, stop));
  return (
    ending.length > 0 &&
    ending.every((spec) => !isForAll(spec) && isFlagSpec(spec.envelope.spec.command))
  );
}

/**
 * Only the versions that signed specs with flags let a key with an expiry sign desired state. The
 * evidence for a spec needs a lasting key too.
 */
async function expiringCredential(spec: Spec, context: Context): Promise<string | undefined> {
  const { envelope } = spec;
  if (context.options.unsigned || !isFlagSpec(envelope.spec.command)) return undefined;
  const needed: readonly (Signed | undefined)[] = [
    envelope.spec,
    hasVersion(spec) && isKept(spec) ? envelope.original : undefined,
    spec.type === 'rollback' && spec.inheritsTargets ? envelope.undoes : undefined,
  ];
  for (const signed of needed) {
    const verdict = signed && (await context.verify(signedText(signed)));
    // What is refused for another reason, such as a revoked key, was not in force before either.
    if (verdict?.refusal !== undefined) return undefined;
    if (verdict?.signerExpiry !== undefined) return verdict.signerExpiry.credential;
  }
  return undefined;
}

function describe(spec: Spec): string {
  if (hasVersion(spec)) return `${spec.resource} (${spec.version})`;
  return `the ${spec.type} of ${spec.resource}`;
}

function repeatCommand(settings: Settings, spec: Spec): string | undefined {
  const targets = Object.entries(spec.to).map(
    ([tag, value]) => `-to ${shellWord(`${tag}=${value}`)}`,
  );
  if (settings.repeatCommand !== undefined) return settings.repeatCommand(spec, targets);
  const words = hasVersion(spec) ? [spec.resource, spec.version] : [spec.type, spec.resource];
  return ['tserf', settings.kind.command, ...words.map(shellWord), ...targets].join(' ');
}

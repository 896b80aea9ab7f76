// What `tserf config check` does with the state of a rollout plugin. It changes nothing.

import { join } from 'node:path';
import { errorCode, type StateCheckContext } from '@tserf/agent/experimental';
import { printable, shellWord, TserfError } from '@tserf/agent/plugin';
import { savedRolloutFormat } from '../coordinator/saved-rollout.js';
import { migrationsFormat } from '../desired-state/migrations.js';
import { originalsFormat } from '../desired-state/originals.js';
import { rejectedSpecsFormat } from '../desired-state/rejected-specs.js';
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
  await state.stateFile('rejected-specs.json', rejectedSpecsFormat);
  await state.stateFile('history.json', historyFormat);
  await state.stateDirectory('originals', originalsFormat);
  await state.stateDirectory('migrations', migrationsFormat);
  await state.stateDirectory('running', savedRolloutFormat);
  const { admissions } = await openExecutorFiles(state);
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
      if (credential !== undefined) context.refuse(expiryText(what, credential, [command]));
    },
    isAppliedByOldAgent(resource) {
      const admission = admissions.find(resource)?.value;
      return admission?.isFinished === false && isFlagSpec(admission.envelope.spec.command);
    },
  };
  for (const resource of new Set(specs.map((spec) => spec.resource))) {
    const own = specs.filter((spec) => spec.resource === resource).toSorted(compare);
    await checkSigners(settings, context, own);
    if (own.some((spec) => spec.type === 'stop' && isPartlyEnded(spec, own)))
      context.refuse(partialStopText(settings, resource));
  }
  await settings.checkState?.(context, stored);
}

/**
 * A spec that is signed again overrides the later ones, so they must be repeated too.
 *
 * @param specs Those of one resource, oldest first.
 */
async function checkSigners(settings: Settings, context: Context, specs: readonly Spec[]) {
  // A `forget` has left no version to lose, and can't be repeated.
  const repeatable = specs.filter(
    (spec) =>
      spec.type !== 'forget' &&
      !(spec.type === 'stop' && specs.some((later) => endsStop(later, spec))) &&
      repeatCommand(settings, spec) !== undefined,
  );
  for (const [index, spec] of repeatable.entries()) {
    const credential = await expiringCredential(spec, context);
    if (credential === undefined) continue;
    const commands = repeatable.slice(index).flatMap((each) => repeatCommand(settings, each) ?? []);
    return context.refuse(expiryText(describe(spec), credential, commands));
  }
}

function expiryText(what: string, credential: string, commands: readonly string[]): string {
  return printable(
    `${what} depends on ${credential}, which has an expiry, so this version would reject it. Before you upgrade, run this with the old tserf and a key that doesn't expire: ${commands.join(', then ')}`,
  );
}

/** Every node refuses, because those on which it is still stopped may be offline. */
function partialStopText({ kind }: Settings, resource: string): string {
  const command = (action: string) => `"tserf ${kind.command} ${action} ${shellWord(resource)}"`;
  return printable(
    `${resource} was stopped, and then started only on selected nodes. This version would run it on all of them. Before you upgrade, run ${command('start')} or ${command('stop')} with the old tserf`,
  );
}

/** With flags, a version for some nodes ended a stop only on those. */
function isPartlyEnded(stop: Spec, specs: readonly Spec[]): boolean {
  const ending = specs.filter((spec) => endsStop(spec, stop));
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

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson, reasonOf, syncDir, unlessMissing } from '@tserf/agent/experimental';
import { type Files, StepError } from '@tserf/rollout';
import { missingInputText } from '../app/definition.js';
import type { Install } from '../app/options.js';
import { installRemedy, missingPathsIn } from '../app/remedies.js';
import type { InstallStep, RuntimeContext } from '../app/runtime.js';
import { defaultVariablesOf, type Settings } from '../app/settings.js';
import { isWithin } from '../app/shared-dirs.js';
import {
  type Fingerprint,
  type InstallPlan,
  type InstallResult,
  installResultSchema,
  planInstall,
  resultNameOf,
  resultPrefix,
} from './install-plan.js';
import { ReleaseJobs } from './release-jobs.js';
import { type AppUnits, buildSlot, commandScript } from './units.js';

export type BuildPurpose = 'install' | 'repair';

const afterDamage: InstallPlan = { action: 'run', reason: 'its earlier result is damaged' };

/** Resolves to the selected release, unless that has yet to prove itself. */
type ProvenVersion = () => Promise<string | undefined>;

/** A release's use of a result. */
interface Use {
  readonly name: string;
  readonly version: string;
}

/**
 * The results of an app's `install`. To root, each is just another release, so only the run that
 * creates it can write to it. Two kinds of files in `control` keep track of them:
 *
 * - `result.NAME` describes one that is complete and not known to be damaged. Other releases get it
 *   only while the release that uses it is running, and has been healthy.
 * - `uses.VERSION.NAME` is empty. It is written before a release links to the result, and keeps that
 *   from being deleted.
 */
export class Dependencies {
  readonly #context: RuntimeContext;
  readonly #units: AppUnits;
  readonly #provenVersion: ProvenVersion;

  constructor(context: RuntimeContext, units: AppUnits, provenVersion: ProvenVersion) {
    this.#context = context;
    this.#units = units;
    this.#provenVersion = provenVersion;
  }

  /** Runs `install` for a release, unless an earlier result will do. Resolves to the result's name. */
  async provide(
    install: Install,
    settings: Settings,
    step: InstallStep,
    purpose: BuildPurpose,
  ): Promise<string> {
    const fingerprint = await fingerprintOf(install, settings, await step.fetchFiles());
    const plan =
      purpose === 'repair'
        ? await this.#planRepair(fingerprint, settings.version, step.signal)
        : await this.#planNew(fingerprint, step);
    if (plan.action === 'reuse') this.#report(`skipped 'install', because ${plan.reason}`, step);
    const { version } = settings;
    const name =
      plan.action === 'run'
        ? await this.#create(fingerprint, plan.reason, settings, step)
        : plan.name;
    // A repaired release already counts as healthy, so it could not vouch for a new result.
    if (plan.action === 'run' && purpose === 'install') {
      const result: InstallResult = { name, version, fingerprint };
      await this.#units.writeScript(recordFileOf(name), JSON.stringify(result));
    }
    await this.#units.writeScript(useFileOf({ name, version }), '');
    return name;
  }

  /** `install` gets the secrets too, so a release's results have its readers. */
  async setReaders(version: string, readers: string, signal: AbortSignal): Promise<void> {
    for (const name of await this.usedBy(version))
      await this.#jobs(name).setReaders(readers, signal);
  }

  /** Describes a result that a release has lost. Unlike `verify`, this is cheap. */
  async loss(version: string): Promise<string | undefined> {
    const losses = await Promise.all(
      (await this.usedBy(version)).map((name) => this.#lossOf(name)),
    );
    return losses.find(Boolean);
  }

  /** Describes the damage to a release's dependencies, which no later release then gets. */
  async verify(version: string, signal: AbortSignal): Promise<string | undefined> {
    for (const name of await this.usedBy(version)) {
      const damage = await this.#verifyResult(name, signal);
      if (damage !== undefined) return damage;
    }
    return undefined;
  }

  /** Records that a release no longer links to any result, or only to the `kept` ones. */
  async detach(version: string, kept: readonly string[] = []): Promise<void> {
    for (const name of await this.usedBy(version))
      if (!kept.includes(name)) await this.#units.deleteScript(useFileOf({ name, version }));
  }

  /** Returns the names of the results that a release may link to. */
  async usedBy(version: string): Promise<string[]> {
    return (await this.#uses()).flatMap((use) => (use.version === version ? use.name : []));
  }

  /** Deletes the results that no release uses. */
  async prune(): Promise<void> {
    const uses = await this.#uses();
    for (const name of await this.#names()) {
      if (uses.some((use) => use.name === name)) continue;
      await this.#invalidate(name);
      await this.#jobs(name).delete();
    }
  }

  async #planNew(wanted: Fingerprint, { spec, signal }: InstallStep): Promise<InstallPlan> {
    if (spec.type !== 'update' || !spec.ignoresCache) return this.#planReuse(wanted, signal);
    return { action: 'run', reason: 'the deploy has -reinstall' };
  }

  /** A release keeps its dependencies if it can, because a run may fail or get other versions. */
  async #planRepair(
    wanted: Fingerprint,
    version: string,
    signal: AbortSignal,
  ): Promise<InstallPlan> {
    const used = await this.usedBy(version);
    for (const name of used)
      if ((await this.#verifyResult(name, signal)) === undefined)
        return { action: 'reuse', name, reason: 'its result is intact' };
    const plan = await this.#planReuse(wanted, signal);
    // A release has no result if the node's entry has gained `install` since it was built.
    return plan.action === 'run' && used.length > 0 ? afterDamage : plan;
  }

  async #planReuse(wanted: Fingerprint, signal: AbortSignal): Promise<InstallPlan> {
    const plan = planInstall(wanted, await this.#provenResult());
    if (plan.action === 'run') return plan;
    const damage = (await this.#lossOf(plan.name)) ?? (await this.#jobs(plan.name).recheck(signal));
    return damage === undefined ? plan : afterDamage;
  }

  async #verifyResult(name: string, signal: AbortSignal): Promise<string | undefined> {
    const damage = (await this.#lossOf(name)) ?? (await this.#jobs(name).verify([], signal));
    if (damage !== undefined) await this.#invalidate(name);
    return damage;
  }

  async #lossOf(name: string): Promise<string | undefined> {
    if (await this.#units.hasRelease(name)) return undefined;
    return `${join(this.#units.releasesDir, name)} is missing`;
  }

  async #create(
    fingerprint: Fingerprint,
    reason: string,
    settings: Settings,
    step: InstallStep,
  ): Promise<string> {
    await this.#pruneOrWarn();
    const taken = [...(await this.#names()), ...(await this.#uses()).map(({ name }) => name)];
    const name = resultNameOf(fingerprint, taken);
    const jobs = this.#jobs(name, this.#context.optionsOf(settings));
    const inputs = fingerprint.inputs.map(([path]) => path);
    // If someone has deleted a directory of this name, it may still be on record.
    await this.#invalidate(name);
    try {
      await jobs.unpack(settings, step, inputs);
      this.#report(`ran 'install', because ${reason}`, step);
      await this.#run(fingerprint.run, name, settings, step);
      step.enter('syncing');
      await jobs.seal(step.signal);
    } catch (error) {
      if (!step.signal.aborted) await this.#pruneOrWarn();
      throw await withOmittedInput(error, join(this.#units.releasesDir, name), inputs, step);
    }
    return name;
  }

  async #run(command: string, name: string, settings: Settings, step: InstallStep): Promise<void> {
    const { name: app, masking, optionsOf } = this.#context;
    const { cacheDir, releasesDir } = this.#units;
    // The version and the port differ between the releases that share the result.
    const environment = {
      ...defaultVariablesOf(settings),
      HOME: cacheDir,
      ...settings.env,
      ...settings.secrets,
      DEPLOY_APP: app,
    };
    step.enter("running 'install'");
    await masking.masked(
      this.#units.run(commandScript(command, join(releasesDir, name), environment), {
        name: "'install'",
        label: 'install',
        slot: buildSlot,
        version: name,
        timeoutMs: optionsOf(settings).command_timeout,
        remedy: installRemedy,
        signal: step.signal,
      }),
    );
  }

  #report(remark: string, step: InstallStep): void {
    step.remark?.(remark);
    this.#context.log.info(`${this.#context.name} ${step.spec.version}: ${remark}`);
  }

  #pruneOrWarn(): Promise<void> {
    const { name, log } = this.#context;
    return this.prune().catch((error) =>
      log.warn(`${name}: cannot delete unused dependencies: ${reasonOf(error)}`),
    );
  }

  /** An unreadable record only costs another run. */
  async #provenResult(): Promise<InstallResult | undefined> {
    const version = await this.#provenVersion();
    for (const name of version === undefined ? [] : await this.usedBy(version)) {
      const path = join(this.#units.controlDir, recordFileOf(name));
      const text = await unlessMissing(readFile(path, 'utf8'));
      if (text !== undefined) return readJson(installResultSchema, text);
    }
    return undefined;
  }

  /** Keeps a result from being reused, even after a power cut. */
  async #invalidate(name: string): Promise<void> {
    await this.#units.deleteScript(recordFileOf(name));
    await syncDir(this.#units.controlDir);
  }

  async #names(): Promise<string[]> {
    return (await this.#units.releaseNames()).filter((name) => name.startsWith(resultPrefix));
  }

  async #uses(): Promise<Use[]> {
    return (await this.#units.controlFiles()).flatMap((file) => {
      const [, version, name] = /^uses\.(.+)\.([^.]+)$/.exec(file) ?? [];
      return version && name?.startsWith(resultPrefix) ? { name, version } : [];
    });
  }

  #jobs(name: string, options = this.#context.options): ReleaseJobs {
    return new ReleaseJobs(this.#units, name, options);
  }
}

async function fingerprintOf(
  { run, inputs }: Install,
  { env }: Settings,
  files: Files,
): Promise<Fingerprint> {
  const digests: Fingerprint['inputs'] = [];
  for (const path of inputs) {
    const digest = await files.digestOf(path);
    if (digest === undefined) throw new StepError(missingInputText(path));
    digests.push([path, digest]);
  }
  return { run, inputs: digests, env: Object.entries(env) };
}

/** Names a file that `install` has missed, if the release has it, but not among the inputs. */
async function withOmittedInput(
  error: unknown,
  dir: string,
  inputs: readonly string[],
  step: InstallStep,
): Promise<unknown> {
  if (!(error instanceof StepError) || step.signal.aborted) return error;
  const files = await step.fetchFiles();
  for (const path of missingPathsIn(error.output, dir)) {
    if (isWithin(path, inputs) || (await files.digestOf(path)) === undefined) continue;
    const message = `${error.message}; ${path} is in the release, but 'install' sees only its 'inputs'`;
    return new StepError(message, error.output, { cause: error });
  }
  return error;
}

function recordFileOf(name: string): string {
  return `result.${name}`;
}

function useFileOf({ name, version }: Use): string {
  return `uses.${version}.${name}`;
}

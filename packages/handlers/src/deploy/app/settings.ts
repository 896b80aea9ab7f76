import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  ControlError,
  isDiskFull,
  readJson,
  replaceFile,
  ShellCommandError,
  withDiskFullContext,
  z,
} from '@tserf/agent/plugin';
import { InterruptedStepError, type StepContext, StepError, stepError } from '@tserf/rollout';
import { unlessMissing } from '../../shared/unless-missing.js';
import type { AppContext } from './app.js';

/** The options that take effect when the app starts. */
const startOptionsSchema = z.object({
  run: z.string().optional(),
  image: z.string().optional(),
  command: z.string().optional(),
  docker_options: z.string().optional(),
  shared: z.array(z.string()),
  env: z.record(z.string(), z.string()),
});

const settingsSchema = startOptionsSchema.extend({
  version: z.string(),
  secrets: z.record(z.string(), z.string()),
});

/** Everything that a release is started with. */
export type Settings = Readonly<z.output<typeof settingsSchema>>;

const fileSchema = z.object({
  /** The settings that the app was last started with. */
  active: settingsSchema.optional(),
  /** The last healthy settings of the two most recent versions, oldest first. */
  healthy: z.array(settingsSchema),
});

/**
 * Shorter values are not masked, because doing so would garble the output and make the value easy
 * to guess.
 */
const minMaskedLength = 4;

/**
 * Records the options and secrets that an app runs with, so that pending changes can be detected
 * and a rollback can restore the previous settings along with the previous release.
 */
export class AppSettings {
  readonly #context: AppContext;
  readonly #options: z.output<typeof startOptionsSchema>;
  readonly #path: string;

  constructor(context: AppContext, options: z.input<typeof startOptionsSchema>) {
    this.#context = context;
    this.#options = startOptionsSchema.parse(options);
    this.#path = pathOf(context.stateDir, context.name);
  }

  /** The configured options and the current secrets. */
  async desired(version: string): Promise<Settings> {
    return { ...this.#options, version, secrets: { ...(await this.#context.secrets.values()) } };
  }

  /** Returns the settings that a version runs with, or would run with if it is not active. */
  async of(version: string): Promise<Settings> {
    const { active } = await this.#read();
    return active?.version === version ? active : this.desired(version);
  }

  /**
   * Chooses and records the settings to start the app with. Normally these are the desired
   * settings. A rollback uses the settings with which that version was last healthy.
   */
  async activate(
    version: string,
    { isRollingBack }: Pick<StepContext, 'isRollingBack'>,
  ): Promise<Settings> {
    const { healthy } = await this.#read();
    const restored = isRollingBack ? healthy.find((each) => each.version === version) : undefined;
    const active = restored ?? (await this.desired(version));
    try {
      await this.#write({ active, healthy });
      if (restored === undefined) await this.#context.secrets.markApplied();
    } catch (error) {
      // Ignore a full disk during a rollback, because the failed release may have filled it.
      if (!isRollingBack || !isDiskFull(Object(error).cause ?? error)) throw error;
    }
    return active;
  }

  /** Records that the app is healthy with the active settings. */
  async confirm(): Promise<void> {
    const { active, healthy } = await this.#read();
    if (active === undefined || isDeepStrictEqual(active, healthy.at(-1))) return;
    const previous = healthy.filter(({ version }) => version !== active.version).slice(-1);
    // After a restart, no rollout can return to the previous version with its old settings, so
    // secrets that have been unset are also removed from that version's saved settings.
    const isRestart = healthy.at(-1)?.version === active.version;
    const kept = isRestart ? previous.map((each) => withoutUnset(each, active)) : previous;
    await this.#write({ active, healthy: [...kept, active] });
  }

  /**
   * Describes what has changed since the app was started, or returns undefined if nothing has.
   * Never includes values.
   */
  async pendingChange(): Promise<string | undefined> {
    const { active } = await this.#read();
    if (active === undefined) return undefined;
    const desired = await this.desired(active.version);
    const options = (['run', 'command', 'docker_options', 'shared'] as const).filter(
      (key) => !isDeepStrictEqual(active[key], desired[key]),
    );
    const changes = [
      ...options.map((key) => `'${key}'`),
      ...changedNames(active.env, desired.env).map((name) => `env ${name}`),
      ...changedNames(active.secrets, desired.secrets).map((name) => `secret ${name}`),
    ];
    if (changes.length === 0) return undefined;
    return `restart pending: ${changes.join(', ')} changed (run "tserf deploy restart ${this.#context.name}")`;
  }

  /**
   * Reports a problem if the app was started as one kind (`run` or `image`) and is now configured
   * as another, because the new kind could not stop the running app.
   */
  async kindProblem(): Promise<string | undefined> {
    const { active } = await this.#read();
    const lost = (['run', 'image'] as const).find((key) => active?.[key] && !this.#options[key]);
    if (lost === undefined) return undefined;
    const { name } = this.#context;
    return `${name} was started with '${lost}', and would keep running after this change: restore its previous configuration entry, reload the agent, run "tserf deploy remove ${name}", and then change the entry`;
  }

  /** @throws {Error} If there is a `kindProblem`. */
  async requireSameKind(): Promise<void> {
    const problem = await this.kindProblem();
    if (problem !== undefined) throw new Error(problem);
  }

  /** Returns a function that replaces current and recent secrets in a string with `***`. */
  async masker(): Promise<(text: string) => string> {
    const { active, healthy } = await this.#read();
    const recent = [active, ...healthy].map((settings) => settings?.secrets ?? {});
    const values = [await this.#context.secrets.values(), ...recent].flatMap(Object.values);
    // Output is processed line by line, so mask each line of a multiline value such as a private
    // key.
    const lines = new Set(values.flatMap((value: string) => value.split(/\r?\n/)));
    const longestFirst = [...lines]
      .filter((line) => line.length >= minMaskedLength)
      .sort((one, other) => other.length - one.length);
    return (text) => longestFirst.reduce((rest, line) => rest.replaceAll(line, '***'), text);
  }

  /** Converts a command's failure into a `StepError` with secrets masked. */
  async masked<T>(command: Promise<T>): Promise<T> {
    try {
      return await command;
    } catch (error) {
      const { message, output } = stepError(error);
      const mask = await this.masker();
      const Failure = isOutcomeUnknown(error) ? InterruptedStepError : StepError;
      throw new Failure(mask(message), mask(output));
    }
  }

  async clear(): Promise<void> {
    await rm(this.#path, { force: true });
  }

  async #read(): Promise<z.output<typeof fileSchema>> {
    const text = await unlessMissing(readFile(this.#path, 'utf8'));
    return readJson(fileSchema, text ?? '') ?? { healthy: [] };
  }

  #write(content: z.output<typeof fileSchema>): Promise<void> {
    const text = JSON.stringify(content);
    return withDiskFullContext(this.#context.stateDir, replaceFile(this.#path, text, 0o600));
  }
}

/** Whether an app has been started on this node, and not removed. */
export function hasSettings(stateDir: string, app: string): boolean {
  return existsSync(pathOf(stateDir, app));
}

/** The environment for an app and its commands. Secrets override `env`. */
export function environmentOf(app: string, settings: Settings): Record<string, string> {
  return {
    ...settings.env,
    ...settings.secrets,
    DEPLOY_APP: app,
    DEPLOY_VERSION: settings.version,
  };
}

function isOutcomeUnknown(error: unknown): boolean {
  if (error instanceof ShellCommandError) return error.wasKilled;
  if (error instanceof ControlError) return error.status === undefined;
  return error instanceof InterruptedStepError;
}

function pathOf(stateDir: string, app: string): string {
  return join(stateDir, `settings-${app}.json`);
}

function withoutUnset(old: Settings, { secrets }: Settings): Settings {
  const kept = Object.entries(old.secrets).filter(([name]) => Object.hasOwn(secrets, name));
  return { ...old, secrets: Object.fromEntries(kept) };
}

function changedNames(before: Settings['env'], after: Settings['env']): string[] {
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names].filter((name) => before[name] !== after[name]).sort();
}

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { checkSchema, formatGoDuration, validEntries } from '@tserf/agent/experimental';
import { type StateFile, type StateFormat, z } from '@tserf/agent/plugin';
import { commonSpecSchema, compareSpecs } from '@tserf/rollout/protocol';
import type { AppContext } from './app.js';
import { type Definition, resolveOptions } from './definition.js';
import { Masking } from './masking.js';
import type { AppOptions, Layer } from './options.js';
import { onPort } from './ports.js';
import { inheritedPrivacy, nextPrivacy, type Privacy, privacySchema } from './readers.js';
import {
  type Current,
  isSameRelease,
  isSameVersion,
  locationOf,
  type Release,
  releaseSchema,
  runtimeKey,
} from './release.js';

/** The options that take effect when the app starts, apart from `env` and its location. */
const startOptions = [
  'processes',
  'run',
  'port',
  'stop_timeout',
  'command',
  'docker_options',
  'shared',
  'writable',
  'readable_by',
] as const;

/**
 * The options that only have to suit the way the app was started. They normally take effect at
 * once. See `inEffect`.
 */
const dependentOptions = ['after', 'health'] as const;

/** What `compareSpecs` needs of a spec. */
export const datedSpecSchema = commonSpecSchema
  .pick({ atMs: true, overrides: true })
  .extend({ id: z.string() });

const settingsSchema = releaseSchema.extend({
  processes: z.array(z.string()).optional(),
  /** The commands of this node's processes, by name. */
  run: z.record(z.string(), z.string()).optional(),
  port: z.int().optional(),
  spare_port: z.int().optional(),
  /** Whether the app serves from the second of its two instances. */
  isSecond: z.boolean().optional(),
  /** In milliseconds. */
  stop_timeout: z.number(),
  command: z.string().optional(),
  docker_options: z.string().optional(),
  shared: z.array(z.string()),
  writable: z.array(z.string()),
  readable_by: z.string().optional(),
  privacy: privacySchema.default('undecided'),
  env: z.record(z.string(), z.string()),
  after: z.string().optional(),
  health: z.preprocess(withDurationTexts, checkSchema).optional(),
  secrets: z.record(z.string(), z.string()),
  secretsSpec: datedSpecSchema.optional(),
});

const unversionedSchema = settingsSchema.omit({ version: true });

/** A release, with everything that it is started with. */
export type Settings = Readonly<z.output<typeof settingsSchema>>;

const activeSchema = settingsSchema.extend({
  /** The name of what the runtime had selected before. */
  replaced: z.string().optional(),
  /** Set if a rollback has restored dependent options that differ from the configured ones. */
  isRestored: z.boolean().optional(),
});

type ActiveSettings = Readonly<z.output<typeof activeSchema>>;

const recordSchema = z.object({
  /** The settings that the app was last started with. */
  active: activeSchema.optional(),
  /** The settings of the instance that runs beside the active one, around a change. */
  spare: activeSchema.optional(),
  /** The last healthy settings of the two most recent versions, oldest first. */
  healthy: z.array(settingsSchema),
});

type SettingsRecord = Readonly<z.output<typeof recordSchema>>;

export const settingsFormat: StateFormat<SettingsRecord> = {
  version: 1,
  kind: 'record',
  schema: recordSchema,
  empty: { healthy: [] },
  salvage: (data) => ({
    active: activeSchema.safeParse(Object(data).active).data,
    spare: activeSchema.safeParse(Object(data).spare).data,
    healthy: validEntries(settingsSchema, Object(data).healthy),
  }),
  remedy: 'correct or delete it, then restart the agent and the app',
};

/**
 * Records the options and secrets that an app runs with, so that pending changes can be detected
 * and a rollback can restore the previous settings along with the previous release.
 */
export class AppSettings {
  /** Masks the current secrets, and those in the record. */
  readonly masking = new Masking(() => this.#allSecrets());
  readonly #context: AppContext;
  readonly #entry: Layer;
  /** By definition, or by the entry for releases that have none. */
  readonly #resolved = new WeakMap<Definition | Layer, Record<'given' | 'swapped', AppOptions>>();
  readonly #file: StateFile<SettingsRecord>;
  /** Applies until the app is started on this node. */
  #inheritedPrivacy: Privacy | undefined;

  constructor(context: AppContext, entry: Layer, file: StateFile<SettingsRecord>) {
    this.#context = context;
    this.#entry = entry;
    this.#file = file;
  }

  /** What the app was last started with. Undefined if it never was, or if that is unknown. */
  get active(): ActiveSettings | undefined {
    return this.#file.salvaged.active;
  }

  get spare(): ActiveSettings | undefined {
    return this.#file.salvaged.spare;
  }

  /** The settings that are in use, and those that a rollback may restore. */
  get recorded(): readonly Settings[] {
    const { active, spare, healthy } = this.#file.salvaged;
    return [active, spare, ...healthy].filter((each) => each !== undefined);
  }

  /** The configured options for the active release. */
  get options(): AppOptions {
    return this.optionsOf(this.active);
  }

  /**
   * The options that the node's entry and a release's definition add up to. Of the app's two ports,
   * `port` is the one that the release runs on, or else the active one.
   */
  optionsOf(release: Pick<Settings, 'definition' | 'port'> = {}): AppOptions {
    const { definition, port = this.active?.port } = release;
    const key = definition ?? this.#entry;
    let options = this.#resolved.get(key);
    if (options === undefined) {
      const given = resolveOptions(this.#entry, definition, this.#context.assignedPort);
      options = { given, swapped: onPort(given, given.spare_port) };
      this.#resolved.set(key, options);
    }
    return port === options.swapped.port ? options.swapped : options.given;
  }

  /**
   * The dependent options for the app as it runs now. The configured ones may be meant for settings
   * that it doesn't have yet, such as another port, or for a release that has failed.
   */
  get inEffect(): Pick<Settings, (typeof dependentOptions)[number]> {
    const { active } = this;
    const isBehind =
      active !== undefined && (active.isRestored || this.#pendingOptions(active).length > 0);
    const { after, health } = isBehind ? active : this.options;
    // A check that has been removed from the options never comes back.
    const hasCheck = (this.#entry.health ?? active?.definition?.['health']) !== undefined;
    return { after, health: hasCheck ? health : undefined };
  }

  /** Describes the variables of `env` that secrets override, and a secret that the port overrides. */
  async overridden(): Promise<string | undefined> {
    const secrets = await this.#context.secrets.values();
    const { env, port, image } = this.options;
    const unset = `tserf secret unset ${this.#context.name}`;
    const names = Object.keys(env).filter((name) => Object.hasOwn(secrets, name));
    const warnings: string[] = [];
    if (names.length > 0)
      warnings.push(
        `env ${names.join(', ')} has no effect, because a secret overrides it (remove it from 'env', or run "${unset} ${names.join(' ')}")`,
      );
    if (Object.hasOwn(secrets, 'PORT') && port !== undefined && image === undefined)
      warnings.push(`the secret PORT has no effect, because tserf sets it (run "${unset} PORT")`);
    return warnings.join('; ') || undefined;
  }

  assertReadable(): void {
    this.#file.assertReadable();
  }

  /** Call this before `desired` for a release that may be the node's first. */
  async inheritPrivacy(): Promise<void> {
    if (this.active === undefined)
      this.#inheritedPrivacy ??= inheritedPrivacy(await this.#context.privacyElsewhere());
  }

  /** The configured options and the current secrets. */
  async desired(release: Release): Promise<Settings> {
    const { values: secrets = {}, spec: secretsSpec } =
      (await this.#context.secrets.current()) ?? {};
    // The version of an adopted app is the name of its directory, which may be anything.
    const { version } = release;
    const privacy = nextPrivacy(
      this.active?.privacy ?? this.#inheritedPrivacy ?? 'public',
      secrets,
    );
    return this.#inPlace({
      ...unversionedSchema.parse({ ...release, ...this.optionsOf(release), secrets, secretsSpec }),
      version,
      privacy,
    });
  }

  /** Returns the settings that a release runs with, or would run with if it is not active. */
  async of(release: Release): Promise<Settings> {
    const { active } = this;
    return active?.version === release.version
      ? { ...active, ...this.inEffect }
      : this.desired(release);
  }

  /** Returns the settings for going back to a version: its confirmed ones, or else the desired ones. */
  async lastHealthy(release: Release): Promise<Settings> {
    const healthy = this.#confirmed(release);
    if (healthy === undefined) return this.desired(release);
    // It was healthy without any secret, and a hook might write the first one where every user can read it.
    const isOpen = healthy.privacy === 'public' && healthy.readable_by === undefined;
    if (isOpen && healthy.location.runtime === 'hooks') return this.#inPlace(healthy);
    return this.#inPlace(await this.withCommittedSecrets(healthy));
  }

  /** Secrets that a commit has replaced never come back, because they may have been revoked. */
  async withCommittedSecrets(settings: Settings): Promise<Settings> {
    const committed = await this.#context.secrets.committed();
    const { secretsSpec } = settings;
    if (committed === undefined || (secretsSpec && compareSpecs(secretsSpec, committed.spec) >= 0))
      return settings;
    return { ...settings, secrets: committed.values, secretsSpec: committed.spec };
  }

  /** The secrets that have changed since the active version was confirmed. */
  get unconfirmedSecrets(): string[] {
    const { active } = this;
    return active ? changedNames((this.#confirmed(active) ?? active).secrets, active.secrets) : [];
  }

  /** Records that the app is about to start with these desired settings, in place of `current`. */
  async activate(settings: Settings, current: Current | undefined): Promise<void> {
    await this.#file.update(({ active, ...rest }) => {
      // After a crash, a step runs twice.
      const isRepeated = active && isSameRelease(active, settings) && current?.is(settings);
      const replaced = isRepeated ? active.replaced : current?.name;
      return { ...rest, active: { ...settings, replaced } };
    });
  }

  /** Records that a rollback is about to start the app with these settings. Never rejects. */
  async restore(settings: Settings): Promise<void> {
    await this.#file.save({ ...this.#file.salvaged, active: this.#restored(settings) });
  }

  /** Records what the spare instance is about to start with. */
  async setSpare(spare: Settings): Promise<void> {
    await this.#file.update((record) => ({ ...record, spare }));
  }

  /** Like `setSpare`, for a rollback. Never rejects. */
  async restoreSpare(settings: Settings): Promise<void> {
    await this.#file.save({ ...this.#file.salvaged, spare: this.#restored(settings) });
  }

  /** Records that the spare instance has stopped. Never rejects. */
  async clearSpare(): Promise<void> {
    await this.#file.save({ ...this.#file.salvaged, spare: undefined });
  }

  /** Records that the two instances have swapped roles. */
  async swap(): Promise<void> {
    await this.#file.update(swapped);
  }

  /** Like `swap`, for a rollback. Never rejects. */
  async swapBack(): Promise<void> {
    await this.#file.save(swapped(this.#file.salvaged));
  }

  /** Records that the app is healthy with the active settings. */
  async confirm(): Promise<void> {
    const { active, spare, healthy } = this.#file.value;
    if (active === undefined) return;
    const confirmed = settingsSchema.parse(active);
    const last = healthy.at(-1);
    if (isDeepStrictEqual(confirmed, last)) return;
    const previous = healthy.filter((each) => !isSameVersion(each, active)).slice(-1);
    // After a restart, no rollout can return to the previous version with its old settings, so
    // secrets that have been unset are also removed from that version's saved settings.
    const isRestart = last !== undefined && isSameVersion(last, active);
    const kept = isRestart ? previous.map((each) => withoutUnset(each, active)) : previous;
    await this.#file.write({ active, spare, healthy: [...kept, confirmed] });
  }

  /**
   * Records that the running app has passed a check. If that check is new, it replaces the one that
   * the app was started with, which may never pass again.
   *
   * @param checked The active settings that the check was chosen for.
   */
  async confirmCheck(
    checked: ActiveSettings | undefined,
    health: Settings['health'],
  ): Promise<void> {
    if (checked === undefined || checked !== this.active) return;
    if (isDeepStrictEqual(checked.health, health)) return;
    await this.#file.update((record) => {
      if (record.active !== checked) return record;
      const healthy = record.healthy.map((each) =>
        isSameRelease(each, checked) ? { ...onPort(each, checked.port), health } : each,
      );
      return { ...record, active: { ...checked, health }, healthy };
    });
  }

  /**
   * Describes what has changed since the app was started, or returns undefined if nothing has.
   * Never includes values.
   */
  async pendingChange(): Promise<string | undefined> {
    const { active } = this.#file.value;
    const remedy = `run "tserf deploy restart ${this.#context.name}"`;
    if (active === undefined) return `restart pending: its settings are unknown (${remedy})`;
    const secrets = await this.#context.secrets.values();
    const changes = [
      ...changedOptions(dependentOptions, this.inEffect, this.options),
      ...this.#pendingOptions(active),
      ...changedNames(active.secrets, secrets).map((name) => `secret ${name}`),
    ];
    if (changes.length === 0) return undefined;
    const unset = Object.keys(active.secrets).filter((name) => !Object.hasOwn(secrets, name));
    const effect = unset.length === 0 ? '' : ` to start it without ${unset.join(', ')}`;
    return `restart pending: ${changes.join(', ')} changed (${remedy}${effect})`;
  }

  /** Whether a restart for the current secrets was missed, cut short or rolled back. */
  async lacksDueSecrets(): Promise<boolean> {
    const { secrets } = this.#context;
    const { active } = this;
    if (active === undefined || !(await secrets.areDue())) return false;
    return changedNames(active.secrets, await secrets.values()).length > 0;
  }

  clear(): Promise<void> {
    this.#inheritedPrivacy = undefined;
    return this.#file.delete();
  }

  /** Keeps settings on the port and the instance that the app has now, where balancers expect it. */
  #inPlace(settings: Settings): Settings {
    const { port, isSecond = false } = this.active ?? {};
    return { ...onPort(settings, port), isSecond };
  }

  #restored(settings: Settings): ActiveSettings {
    const changed = changedOptions(dependentOptions, settings, this.optionsOf(settings));
    return { ...settings, isRestored: changed.length > 0 };
  }

  #confirmed(release: Release): Settings | undefined {
    return this.#file.salvaged.healthy.find((each) => isSameVersion(each, release));
  }

  #pendingOptions(active: Settings): string[] {
    const isMoved = runtimeKey(active.location) !== runtimeKey(locationOf(this.options));
    return [
      ...(isMoved ? ["'dir'"] : []),
      ...changedOptions(startOptions, active, this.options),
      ...changedNames(active.env, this.options.env)
        .filter((name) => !Object.hasOwn(active.secrets, name))
        .map((name) => `env ${name}`),
    ];
  }

  async #allSecrets(): Promise<Settings['secrets'][]> {
    return [await this.#context.secrets.values(), ...this.recorded.map(({ secrets }) => secrets)];
  }
}

/** Whether an app has been started on this node, and not removed. */
export function hasSettings(stateDir: string, app: string): boolean {
  return existsSync(join(stateDir, `settings-${app}.json`));
}

/** Lists the apps for which `hasSettings` is true. */
export async function appsWithSettings(stateDir: string): Promise<string[]> {
  return (await readdir(stateDir)).flatMap((file) => /^settings-(.+)\.json$/.exec(file)?.[1] ?? []);
}

/** The environment for an app and its commands. Secrets override `env`, but not the port. */
export function environmentOf(app: string, settings: Settings): Record<string, string> {
  // Inside a container, the app may listen on another port than the published one.
  const port = settings.location.runtime === 'container' ? undefined : settings.port;
  return {
    ...defaultVariablesOf(settings),
    ...settings.env,
    ...settings.secrets,
    ...(port !== undefined && { PORT: String(port) }),
    DEPLOY_APP: app,
    DEPLOY_VERSION: settings.version,
  };
}

/** The variables that `env` and secrets may override. */
export function defaultVariablesOf({ location }: Release): Record<string, string> {
  return {
    // Otherwise, Python holds back what `print` writes to anything but a terminal.
    PYTHONUNBUFFERED: '1',
    // Otherwise, Poetry installs into the `HOME` of the build, which is not that of the app.
    ...(location.runtime === 'systemd' && { POETRY_VIRTUALENVS_IN_PROJECT: 'true' }),
  };
}

/** A check is recorded with milliseconds, but its schema expects durations as users write them. */
function withDurationTexts(check: unknown): unknown {
  const durations = ['every', 'timeout', 'max_response_time'];
  const entries = Object.entries(Object(check)).map(([key, value]) =>
    durations.includes(key) && typeof value === 'number'
      ? [key, formatGoDuration(value)]
      : [key, value],
  );
  return Object.fromEntries(entries);
}

function changedOptions(
  keys: readonly (keyof AppOptions)[],
  before: Partial<AppOptions>,
  after: AppOptions,
): string[] {
  return keys.filter((key) => !isDeepStrictEqual(before[key], after[key])).map((key) => `'${key}'`);
}

function swapped({ active, spare, healthy }: SettingsRecord): SettingsRecord {
  return { active: spare, spare: active, healthy };
}

function withoutUnset(old: Settings, { secrets }: Settings): Settings {
  const kept = Object.entries(old.secrets).filter(([name]) => Object.hasOwn(secrets, name));
  return { ...old, secrets: Object.fromEntries(kept) };
}

function changedNames(before: Settings['env'], after: Settings['env']): string[] {
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names].filter((name) => before[name] !== after[name]).sort();
}

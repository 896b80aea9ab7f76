import type { Tags } from '@tserf/core';
import { type BindAddress, parseGoDuration, splitHostPort } from '@tserf/core/internal';
import type { TokenSettings } from '../../auth/token-schema.js';
import type { Setting } from '../../config/setting.js';
import type { HandlerConfig } from '../../handlers/handler-config.js';
import type { HandlerSettings } from '../../handlers/handler-schema.js';
import { settings } from './settings.js';

type Table = typeof settings;
export type SettingKey = keyof Table;

/** Values of a configuration file, by the type of the setting. Durations are milliseconds. */
interface FileValues {
  readonly text: string;
  readonly file: string;
  readonly address: string;
  readonly integer: number;
  readonly duration: number;
  readonly boolean: boolean;
  readonly texts: readonly string[];
  readonly tags: Tags;
  readonly tokens: readonly TokenSettings[];
  readonly handlers: readonly HandlerSettings[];
}

/** The settings of one file, of the command line, or of several sources merged. */
export type Settings = {
  readonly [K in SettingKey]?: FileValues[Table[K]['type']] | undefined;
};

/** The key of a setting, then the steps into its value: `['tags', 'role']`, `['start_join', '0']`. */
export type SettingPath = readonly [key: SettingKey, ...rest: string[]];

interface ConfigValues extends Omit<FileValues, 'address' | 'handlers'> {
  readonly address: BindAddress;
  readonly handlers: readonly HandlerConfig[];
}

/** These are never absent: without a default they are `false` or empty. */
type AlwaysPresent = 'boolean' | 'texts' | 'tags' | 'tokens' | 'handlers';

type ConfigValue<S extends Setting> = S extends {
  readonly choices: readonly (infer Choice)[];
}
  ? Choice
  : S extends { readonly default: unknown } | { readonly type: AlwaysPresent }
    ? ConfigValues[S['type']]
    : ConfigValues[S['type']] | undefined;

type FieldOf<K extends SettingKey> = Table[K] extends { readonly field: infer F extends string }
  ? F
  : never;

type Config = { readonly [K in SettingKey as FieldOf<K>]: ConfigValue<Table[K]> };

/**
 * One node, completely described: every field is present and checked. Times are milliseconds. `settings.ts` has a row for
 * each field.
 */
export interface AgentConfig extends Config {
  readonly node: string;
}

/** The fields that an agent applies at a reload. */
export type ReloadableConfig = Pick<
  AgentConfig,
  {
    [K in SettingKey]: Table[K] extends { readonly isReloadable: true } ? FieldOf<K> : never;
  }[SettingKey]
>;

/** Picks the fields that an agent applies at a reload. */
export function reloadableOf(config: ReloadableConfig): ReloadableConfig {
  const fields = settingRows.flatMap(([, { isReloadable, field }]) =>
    isReloadable ? [field] : [],
  );
  const entries = Object.entries(config).filter(([field]) => fields.includes(field));
  return Object.fromEntries(entries) as unknown as ReloadableConfig;
}

/** The table with its rows as plain settings, for code that treats all of them alike. */
export const settingRows = Object.entries<Setting>(settings) as readonly [
  key: SettingKey,
  setting: Setting,
][];

export const settingsByKey: ReadonlyMap<string, Setting> = new Map(settingRows);

/** Serf's defaults (protocol/agent §3), by field. A node name has none. */
export const defaultConfig = Object.fromEntries(
  settingRows.flatMap(([, setting]) =>
    setting.field === undefined ? [] : [[setting.field, defaultOf(setting)]],
  ),
) as unknown as Omit<AgentConfig, 'node'>;

function defaultOf({ type, default: value }: Setting): unknown {
  switch (type) {
    case 'boolean':
      return value ?? false;
    case 'texts':
    case 'tokens':
    case 'handlers':
      return [];
    case 'tags':
      return {};
    case 'duration':
      return value === undefined ? undefined : parseGoDuration(String(value));
    case 'address': {
      if (value === undefined) return undefined;
      const { host, port } = splitHostPort(String(value));
      return { host, port: Number(port) };
    }
    default:
      return value;
  }
}

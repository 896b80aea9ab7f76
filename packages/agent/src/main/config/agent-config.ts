import { parseGoDuration, splitHostPort } from '@tserf/core/internal';
import type { OperatorConfig } from '../../auth/operators/settings.js';
import type { AccessConfig, AccessSettings } from '../../auth/settings.js';
import type { Layer } from '../../config/origin.js';
import type { ConfigOf, Setting, SettingsOf } from '../../config/setting.js';
import type { HandlersConfig, HandlersSettings } from '../../handlers/settings.js';
import { settings } from './settings.js';

type Table = typeof settings;
export type SettingKey = keyof Table;

/** The rows of all features that have no `entries` setting. */
type PlainRows = Omit<Table, keyof AccessSettings | keyof HandlersSettings>;

/** The settings from one file, from the command line, or from several merged sources. */
export interface Settings extends SettingsOf<PlainRows>, AccessSettings, HandlersSettings {}

export type SettingsLayer = Layer<Settings>;

/**
 * A node's complete configuration, in which every field is present and validated. Times are in
 * milliseconds. Each field corresponds to a setting in the configuration reference.
 */
export interface AgentConfig
  extends ConfigOf<PlainRows>,
    AccessConfig,
    HandlersConfig,
    Pick<OperatorConfig, 'auditsToSyslog'> {
  readonly node: string;
}

/** The table's rows with a uniform type, for code that treats all settings alike. */
export const settingRows = Object.entries<Setting>(settings) as readonly [
  key: SettingKey,
  setting: Setting,
][];

export const settingsByKey: ReadonlyMap<string, Setting> = new Map(settingRows);

/** Picks the fields that take effect on reload. */
export function reloadableOf(config: object): Partial<AgentConfig> {
  const fields = settingRows.flatMap(([, { isReloadable, field }]) =>
    isReloadable ? [field] : [],
  );
  return Object.fromEntries(Object.entries(config).filter(([field]) => fields.includes(field)));
}

/** Default values by field, matching Serf's (protocol/agent §3). The node name has no default. */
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
    case 'entries':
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

import type { Tags } from '@tserf/core';
import type { BindAddress } from '@tserf/core/internal';

/** One setting: a row in the `settings.ts` of a feature. */
export interface Setting {
  /**
   * The type of the value in a configuration file. An `address` is parsed into a host and a port,
   * and a `duration` such as `30s` into milliseconds. A `file` is a path, which may start with `~`.
   * That file is never read as configuration, even if it is in a configuration directory. `entries`
   * is a list of objects whose schema the feature provides.
   */
  readonly type:
    | 'text'
    | 'file'
    | 'address'
    | 'integer'
    | 'duration'
    | 'boolean'
    | 'texts'
    | 'tags'
    | 'entries';
  /**
   * The field in `AgentConfig`. Omitted if the setting only affects other fields or has no effect.
   */
  readonly field?: string;
  /**
   * The `tserf agent` flag as shown in the help, such as `node=NAME`. Omitted if only files can set
   * it.
   */
  readonly flag?: string;
  /**
   * The default, written as it would be in a file. In a file, `false`, 0 and an empty string mean
   * "not set", as in Serf (protocol/agent §4). Booleans must therefore default to false, so a
   * setting that turns a feature off is named `disable_…`. For an exception, `configOf` must read
   * the `false` itself.
   */
  readonly default?: string | number | boolean;
  /** Describes a default that is not a fixed value. */
  readonly defaultText?: string;
  /** Treat negative numbers as "not set", like 0. */
  readonly ignoresNegative?: true;
  /** The allowed values. */
  readonly choices?: readonly string[];
  /** The value is case-insensitive, and is converted to uppercase in `AgentConfig`. */
  readonly isAnyCase?: true;
  /** A new value takes effect on SIGHUP. Other settings require a restart. */
  readonly isReloadable?: true;
  /** The value must never appear in messages or output. */
  readonly isSecret?: true;
  /** YAML numbers and booleans are taken as written, so `version: 1.10` is the string "1.10". */
  readonly isVerbatim?: true;
  /** The setting is specific to tserf. */
  readonly isOwn?: true;
  readonly isDeprecated?: true;
  /**
   * One or two sentences that describe the setting in the help, the JSON Schema and the
   * documentation.
   */
  readonly about: string;
  /** Replaces `about` in the help if the flag means the opposite of the key. */
  readonly flagAbout?: string;
  /** Additional Markdown text that appears only in the documentation. */
  readonly more?: string;
}

export type SettingTable = Readonly<Record<string, Setting>>;

/**
 * A setting's key followed by a path into its value, such as `['tags', 'role']` or
 * `['start_join', '0']`.
 */
export type SettingPath = readonly [key: string, ...rest: string[]];

/** The value type in a configuration file for each setting type. Durations are in milliseconds. */
interface FileValues<Entry> {
  readonly text: string;
  readonly file: string;
  readonly address: string;
  readonly integer: number;
  readonly duration: number;
  readonly boolean: boolean;
  readonly texts: readonly string[];
  readonly tags: Tags;
  readonly entries: readonly Entry[];
}

/**
 * The values that one configuration source provides for a table's settings, by key. `Entry` is the
 * item type of the table's `entries` row.
 */
export type SettingsOf<Table extends SettingTable, Entry = unknown> = {
  readonly [Key in keyof Table]?: FileValues<Entry>[Table[Key]['type']] | undefined;
};

/** A table's validated values with defaults applied, by field name. */
export type ConfigOf<Table extends SettingTable, Entry = unknown> = {
  readonly [Key in keyof Table as FieldOf<Table[Key]>]: ConfigValue<Table[Key], Entry>;
};

type FieldOf<Row> = Row extends { readonly field: infer Field extends string } ? Field : never;

interface ConfigValues<Entry> extends Omit<FileValues<Entry>, 'address'> {
  readonly address: BindAddress;
}

/** These types are never undefined. They default to `false` or empty. */
type AlwaysPresent = 'boolean' | 'texts' | 'tags' | 'entries';

type ConfigValue<Row extends Setting, Entry> = Row extends {
  readonly choices: readonly (infer Choice)[];
}
  ? Choice
  : Row extends { readonly default: unknown } | { readonly type: AlwaysPresent }
    ? ConfigValues<Entry>[Row['type']]
    : ConfigValues<Entry>[Row['type']] | undefined;

/** Returns the bare flag name, such as `node` for `node=NAME`. */
export function flagOf({ flag }: Pick<Setting, 'flag'>): string | undefined {
  return flag?.split('=', 1)[0];
}

/** Whether a value counts as "not set". */
export function isUnset({ ignoresNegative }: Setting, value: unknown): boolean {
  return value === undefined || (ignoresNegative === true && Number(value) < 0);
}

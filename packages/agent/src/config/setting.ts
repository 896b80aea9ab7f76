import type { Tags } from '@tserf/core';
import type { BindAddress } from '@tserf/core/internal';

/** One setting: a row in the `settings.ts` of a feature. */
export interface Setting {
  /**
   * The kind of value in a configuration file. An `address` becomes a host and a port, a `duration` such as `30s`
   * milliseconds. A `file` is a path; the file is not read as configuration, even in a directory of configuration files.
   * `entries` is a list of objects, whose schema the feature provides.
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
  /** Name of its field in `AgentConfig`. Absent: the setting only changes other fields, or has no effect. */
  readonly field?: string;
  /** The flag of `tserf agent`, as its help shows it: `node=NAME`. Absent: only files have the setting. */
  readonly flag?: string;
  /**
   * Value when neither a file nor a flag has one, as a file would give it. In a file, `false`, 0 and an empty text mean "not
   * set", as in Serf (protocol/agent §4). So a boolean is off by default: call it `disable_…` if it switches something off.
   */
  readonly default?: string | number | boolean;
  /** Describes a default that is not a fixed value. */
  readonly defaultText?: string;
  /** A negative number means "not set", as 0 does. */
  readonly ignoresNegative?: true;
  /** The allowed values. */
  readonly choices?: readonly string[];
  /** The value may have any case; `AgentConfig` has it in upper case. */
  readonly isAnyCase?: true;
  /** The agent applies a new value at SIGHUP; other settings need a restart. */
  readonly isReloadable?: true;
  /** No message or output contains the value. */
  readonly isSecret?: true;
  /** YAML numbers and booleans are accepted as they are written: `version: 1.10` is the text "1.10". */
  readonly isVerbatim?: true;
  /** Serf does not have the setting. */
  readonly isOwn?: true;
  readonly isDeprecated?: true;
  /** Says what the setting is for, in the help, the JSON Schema and the documentation. One or two sentences. */
  readonly about: string;
  /** Replaces `about` in the help, where the flag has the opposite meaning of the key. */
  readonly flagAbout?: string;
  /** Further sentences for the documentation alone, in Markdown. */
  readonly more?: string;
}

export type SettingTable = Readonly<Record<string, Setting>>;

/** The key of a setting, then the steps into its value: `['tags', 'role']`, `['start_join', '0']`. */
export type SettingPath = readonly [key: string, ...rest: string[]];

/** Values in a configuration file, by the type of the setting. Durations are milliseconds. */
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

/** The values that a source gives to the rows of a table, by key. `Entry` is the item of its row of type `entries`. */
export type SettingsOf<Table extends SettingTable, Entry = unknown> = {
  readonly [Key in keyof Table]?: FileValues<Entry>[Table[Key]['type']] | undefined;
};

/** The validated values of the rows of a table, with defaults, by field. */
export type ConfigOf<Table extends SettingTable, Entry = unknown> = {
  readonly [Key in keyof Table as FieldOf<Table[Key]>]: ConfigValue<Table[Key], Entry>;
};

type FieldOf<Row> = Row extends { readonly field: infer Field extends string } ? Field : never;

interface ConfigValues<Entry> extends Omit<FileValues<Entry>, 'address'> {
  readonly address: BindAddress;
}

/** These are never absent: without a default they are `false` or empty. */
type AlwaysPresent = 'boolean' | 'texts' | 'tags' | 'entries';

type ConfigValue<Row extends Setting, Entry> = Row extends {
  readonly choices: readonly (infer Choice)[];
}
  ? Choice
  : Row extends { readonly default: unknown } | { readonly type: AlwaysPresent }
    ? ConfigValues<Entry>[Row['type']]
    : ConfigValues<Entry>[Row['type']] | undefined;

/** The name of the flag on the command line, without its dash: `node` for `node=NAME`. */
export function flagOf({ flag }: Pick<Setting, 'flag'>): string | undefined {
  return flag?.split('=', 1)[0];
}

/** Whether a value in a source leaves the setting as it is. */
export function isUnset({ ignoresNegative }: Setting, value: unknown): boolean {
  return value === undefined || (ignoresNegative === true && Number(value) < 0);
}

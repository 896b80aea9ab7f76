/** One setting of the agent: a row of the table in `settings.ts`. */
export interface Setting {
  /**
   * The kind of value in a configuration file. An `address` becomes a host and a port, a `duration` such as `30s`
   * milliseconds. A `file` is a path; the file is not read as configuration, even in a directory of configuration files.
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
    | 'tokens'
    | 'handlers';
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

/** The name of the flag on the command line, without its dash: `node` for `node=NAME`. */
export function flagOf({ flag }: Pick<Setting, 'flag'>): string | undefined {
  return flag?.split('=', 1)[0];
}

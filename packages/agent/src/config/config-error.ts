import type { SettingPath } from './setting.js';

/**
 * The configuration is invalid. The message is meant for the operator and consists of Serf's
 * wording followed by a suggested fix. No file or socket is left open when this error is thrown.
 */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly code: ConfigErrorCode;
  /** The invalid setting, if the error concerns one. */
  readonly path: SettingPath | undefined;
  /** The earlier setting that it conflicts with. */
  readonly otherPath: SettingPath | undefined;
  /** Every problem in the file, one line each, with its location. */
  readonly problems: readonly string[];

  constructor(code: ConfigErrorCode, message: string, options: ConfigErrorOptions = {}) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.code = code;
    this.path = options.path;
    this.otherPath = options.otherPath;
    this.problems = options.problems ?? [message];
  }
}

interface ConfigErrorOptions {
  readonly cause?: unknown;
  readonly path?: SettingPath | undefined;
  readonly otherPath?: SettingPath | undefined;
  readonly problems?: readonly string[];
}

export type ConfigErrorCode =
  /** A configuration file or directory cannot be read. */
  | 'UNREADABLE_FILE'
  /**
   * A file has a syntax error, an unknown key or a value of the wrong type, or must not be used.
   */
  | 'BAD_FILE'
  /** The variable or file that a value refers to is missing, empty or unreadable. */
  | 'UNRESOLVED_REFERENCE'
  /** A setting has an invalid value. */
  | 'BAD_VALUE'
  /** An address or a network interface cannot be used. */
  | 'BAD_ADDRESS'
  /** A value depends on a setting that is missing. Another file may provide it. */
  | 'MISSING_SETTING'
  /** A plugin's option turns signatures off, although the agent has `operators`. */
  | 'IGNORES_OPERATORS'
  /** A value names a plugin or a join provider that is not installed on this machine. */
  | 'NOT_INSTALLED'
  /** A value would make the agent fail at startup, where it is reported with Serf's message. */
  | 'BAD_START';

/** Combines the errors into one and throws it. Does nothing if the list is empty. */
export function throwAll(errors: readonly ConfigError[]): void {
  const [first] = errors;
  if (first === undefined) return;
  if (errors.length === 1) throw first;
  const message = errors.map((error) => error.message).join('\n    ');
  throw new ConfigError(first.code, message, { problems: errors.flatMap((each) => each.problems) });
}

/** The problems that a feature finds in its settings. */
export type Problems = Generator<ConfigError>;

export function badValue(path: SettingPath, message: string, cause?: unknown): ConfigError {
  return new ConfigError('BAD_VALUE', message, { path, cause });
}

export function conflict(path: SettingPath, otherPath: SettingPath, message: string): ConfigError {
  return new ConfigError('BAD_VALUE', message, { path, otherPath });
}

export function missingSetting(path: SettingPath, message: string): ConfigError {
  return new ConfigError('MISSING_SETTING', message, { path });
}

export function badStart(path: SettingPath, message: string): ConfigError {
  return new ConfigError('BAD_START', message, { path });
}

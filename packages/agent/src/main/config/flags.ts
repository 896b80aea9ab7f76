import { DurationError, parseGoDuration } from '@tserf/core/internal';
import { ConfigError } from '../../config/config-error.js';
import { variablePattern } from '../../config/reference-mistakes.js';
import { embeddedReference } from '../../config/references.js';
import { flagOf, isUnset } from '../../config/setting.js';
import type { SettingKey, Settings } from './agent-config.js';
import { settingRows } from './agent-config.js';
import type { settings } from './settings.js';

/** The parsed type of a flag for each setting type. */
interface FlagValues {
  readonly text: string;
  readonly file: string;
  readonly address: string;
  readonly integer: number;
  readonly duration: string;
  readonly boolean: boolean;
  readonly texts: readonly string[];
  readonly tags: readonly string[];
}

type Flagged = {
  [K in SettingKey]: (typeof settings)[K] extends { readonly flag: string } ? K : never;
}[SettingKey];

type NameOf<F extends string> = F extends `${infer Name}=${string}` ? Name : F;

/**
 * The flags of `tserf agent` by command-line name, such as
 * `{ 'log-level': 'debug', tag: ['role=web'] }`. Values are validated together with the files, so
 * the same rules apply to both.
 */
export type AgentFlags = {
  readonly [K in Flagged as NameOf<(typeof settings)[K]['flag']>]?:
    | FlagValues[(typeof settings)[K]['type']]
    | undefined;
} & {
  /**
   * The values of `-config-file` and `-config-dir`, in one list. Each may be a file or a directory.
   */
  readonly configPaths?: readonly string[] | undefined;
};

/** Converts flags to settings, so that they can be merged with files (protocol/agent §3). */
export function settingsOfFlags(flags: AgentFlags): Settings {
  const given = flags as Readonly<Record<string, unknown>>;
  return Object.fromEntries(
    settingRows.flatMap(([key, setting]) => {
      const flag = flagOf(setting);
      const value = flag === undefined ? undefined : given[flag];
      if (flag === undefined || isUnset(setting, value)) return [];
      refuseReference(flag, value);
      if (setting.isSecret) refuseVariable(flag, String(value));
      return [[key, settingValue(flag, setting.type, value)]];
    }),
  );
}

/** A flag would take a reference literally. */
function refuseReference(flag: string, value: unknown): void {
  const [found] = embeddedReference.exec([value].flat().join('\n')) ?? [];
  // PowerShell has the same syntax for its variables.
  if (found === undefined || flag === 'event-handler') return;
  const message = `Error: -${flag} cannot take ${found} (references work only in configuration files)`;
  throw new ConfigError('BAD_VALUE', message);
}

/** Only a shell expands variables, and a container's command often runs without one. */
function refuseVariable(flag: string, secret: string): void {
  if (!variablePattern.test(secret)) return;
  const message = `Error: -${flag} looks like a variable that nothing has expanded (use a reference in a configuration file)`;
  throw new ConfigError('BAD_VALUE', message);
}

function settingValue(flag: string, type: string, value: unknown): unknown {
  if (type === 'tags') return tagsOf(value as readonly string[]);
  if (type === 'duration') return durationOf(flag, value as string);
  // This is the only flag that means the opposite of its key.
  if (flag === 'disable-compression') return !value;
  return value;
}

/** Splits each flag at the first `=`. The value may be empty or contain more `=` signs. */
function tagsOf(flags: readonly string[]): Record<string, string> {
  const tags: Record<string, string> = {};
  for (const flag of flags) {
    const cut = flag.indexOf('=');
    if (cut < 1 || flag.startsWith('__proto__=')) {
      throw new ConfigError('BAD_VALUE', `Error: Invalid tag: '${flag}' (write -tag name=value)`);
    }
    tags[flag.slice(0, cut)] = flag.slice(cut + 1);
  }
  return tags;
}

function durationOf(flag: string, text: string): number | undefined {
  if (text === '') return undefined;
  try {
    return parseGoDuration(text);
  } catch (cause) {
    if (!(cause instanceof DurationError)) throw cause;
    const message = `Error: ${cause.message} (-${flag} takes a value such as 30s or 1m30s)`;
    throw new ConfigError('BAD_VALUE', message, { cause });
  }
}

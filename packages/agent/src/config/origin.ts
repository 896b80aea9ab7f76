import type { SettingPath } from './setting.js';
import type { Position, SourceValue } from './source-tree.js';

/** The source of a value. */
export type Origin =
  | {
      readonly type: 'file';
      readonly file: string;
      readonly at: Position;
      /**
       * The path of the value within this file. List indexes may differ from those in the merged
       * settings.
       */
      readonly path: SettingPath;
      /** The value as the file has it, or undefined if it is missing. */
      readonly source?: SourceValue | undefined;
      /** Other sources that contribute to the value. */
      readonly mergedWith?: readonly Origin[];
    }
  /** `flag` is the name without its leading dash. */
  | { readonly type: 'flag'; readonly flag: string }
  /** `path` is an EC2 instance metadata path. */
  | { readonly type: 'instance'; readonly path: string };

/** The settings from one source, and their locations in it. */
export interface Layer<Settings extends object = object> {
  readonly settings: Settings;
  /** The file that they come from, and its syntax tree. */
  readonly file?: { readonly path: string; readonly root: SourceValue };
  origin(path: SettingPath): Origin | undefined;
}

/** Formats an origin, such as `web.yaml:3:10` or `-bind`. */
export function originText(origin: Origin): string {
  if (origin.type === 'flag') return `-${origin.flag}`;
  if (origin.type === 'instance') return `metadata ${origin.path}`;
  return placeText(origin.file, origin.at);
}

export function placeText(file: string, at: Position | undefined): string {
  return at === undefined ? file : `${file}:${at.line}:${at.column}`;
}

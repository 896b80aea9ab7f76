import type { SettingPath } from './setting.js';
import type { Position } from './source-tree.js';

/** The source of a value. */
export type Origin =
  | {
      readonly type: 'file';
      readonly file: string;
      readonly at: Position;
      /** The path of the value within this file, whose list indexes differ from those of the merged settings. */
      readonly path: SettingPath;
      /** Further places that contribute to the value. */
      readonly mergedWith?: readonly Origin[];
    }
  /** The name on the command line, without its dash. */
  | { readonly type: 'flag'; readonly flag: string }
  /** A path of the metadata that Amazon EC2 offers to its instances. */
  | { readonly type: 'instance'; readonly path: string };

/** The settings of one source, and their places in it. */
export interface Layer<Settings extends object = object> {
  readonly settings: Settings;
  origin(path: SettingPath): Origin | undefined;
}

/** `web.yaml:3:10`, as compilers print a place; or `-bind`. */
export function originText(origin: Origin): string {
  if (origin.type === 'flag') return `-${origin.flag}`;
  if (origin.type === 'instance') return `metadata ${origin.path}`;
  return placeText(origin.file, origin.at);
}

export function placeText(file: string, at: Position | undefined): string {
  return at === undefined ? file : `${file}:${at.line}:${at.column}`;
}

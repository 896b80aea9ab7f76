import { tokenSchema } from '../../../packages/agent/src/auth/token-schema.ts';
import {
  flagOf,
  type Setting,
  type SettingTable,
} from '../../../packages/agent/src/config/setting.ts';
import { handlerSchema } from '../../../packages/agent/src/handlers/handler-schema.ts';
import { settingGroups } from '../../../packages/agent/src/main/config/settings.ts';
import { code, prose, type Sections, table } from './markdown.ts';
import { inputSchemaOf, optionTable } from './options.ts';

/**
 * Renders a table for each group of agent settings, and for the entries of `handlers` and `tokens`.
 */
export function settingSections(): Sections {
  const groups = Object.entries<SettingTable>(settingGroups).map(([name, group]) => [
    name,
    table(['Key', 'Flag', 'Default', 'Notes', 'Description'], Object.entries(group).map(rowOf)),
  ]);
  return {
    ...Object.fromEntries(groups),
    handlers: optionTable(inputSchemaOf(handlerSchema)),
    tokens: optionTable(inputSchemaOf(tokenSchema)),
  };
}

function rowOf([key, setting]: readonly [string, Setting]): readonly string[] {
  const { type, flag, isReloadable, isOwn, about, more = '' } = setting;
  const fallback = String(setting.default ?? (type === 'boolean' ? false : ''));
  return [
    code(key),
    flag === undefined ? '' : code(`-${flagOf(setting)}`),
    setting.defaultText ?? (fallback && code(fallback)),
    [isReloadable && 'R', isOwn && 'T'].filter(Boolean).join(', '),
    `${prose(about)} ${more}`.trim(),
  ];
}

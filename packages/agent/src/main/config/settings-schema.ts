import * as z from 'zod';
import { tokenSchema } from '../../auth/token-schema.js';
import { anyDuration } from '../../config/duration-schema.js';
import { localPath } from '../../config/path-schema.js';
import type { Setting } from '../../config/setting.js';
import { handlerSchema } from '../../handlers/handler-schema.js';
import { settingRows, settingsByKey } from './agent-config.js';

/*
 * The schema for configuration files, derived from the settings table. Values are not coerced, so a
 * quoted number is a string. This module is loaded only if there is a file to validate.
 */

const schemas: Readonly<Record<Exclude<Setting['type'], 'entries'>, z.ZodType>> = {
  text: z.string(),
  file: localPath(),
  address: z.string(),
  // Fractions are truncated, as in Serf.
  integer: z
    .number()
    .min(Number.MIN_SAFE_INTEGER)
    .max(Number.MAX_SAFE_INTEGER)
    .transform(Math.trunc),
  duration: anyDuration,
  boolean: z.boolean(),
  texts: z.array(z.string(), { error: 'a list of strings' }),
  tags: z.record(z.string(), z.string()),
};

/** The schemas of the rows of type `entries`. */
const entrySchemas: Readonly<Record<string, z.ZodType>> = {
  tokens: z.array(tokenSchema),
  handlers: z.array(handlerSchema),
};

/** Top-level file keys, each with its nested keys (for `mdns` and `ec2`). */
export const fileKeys: ReadonlyMap<string, readonly string[]> = new Map(
  settingRows.map(([key]) => {
    const [outer = ''] = key.split('.');
    const inner = settingRows.flatMap(([other]) =>
      other.startsWith(`${outer}.`) ? [other.slice(outer.length + 1)] : [],
    );
    return [outer, inner];
  }),
);

/**
 * Schema for a whole file. Every key is optional, because defaults are applied after all sources
 * are merged.
 */
export const fileSchema = z.strictObject(
  Object.fromEntries(
    [...fileKeys].map(([key, inner]) => [
      key,
      inner.length === 0 ? schemaOf(key) : groupOf(key, inner),
    ]),
  ),
);

function groupOf(key: string, inner: readonly string[]): z.ZodType {
  const entries = inner.map((name) => [name, schemaOf(`${key}.${name}`)]);
  const description = `Settings for ${key}: ${inner.join(', ')}.`;
  return z.strictObject(Object.fromEntries(entries)).meta({ description }).optional();
}

function schemaOf(key: string): z.ZodType {
  const setting = settingsByKey.get(key);
  const schema = setting?.type === 'entries' ? entrySchemas[key] : setting && schemas[setting.type];
  if (setting === undefined || schema === undefined)
    throw new Error(`no schema for setting ${key}`);
  return schema.meta(metaOf(setting)).optional();
}

/** Returns the metadata that editors display. */
function metaOf({ type, ...setting }: Setting) {
  const { about, choices, default: value = type === 'boolean' ? false : undefined } = setting;
  return {
    description: about,
    ...(value === undefined || value === '' ? {} : { default: value }),
    ...(choices && { [setting.isAnyCase ? 'examples' : 'enum']: choices }),
    ...(setting.isDeprecated && { deprecated: true }),
  };
}

/** Whether a YAML number or boolean at this path is taken as a string, exactly as written. */
export function isVerbatim([key = '', , inner, item]: readonly string[]): boolean {
  if (key === 'tokens') return inner === 'name' || inner === 'sha256';
  if (key === 'handlers' && inner === 'script') return item !== undefined;
  if (key === 'handlers') return ['where', 'from', 'name'].includes(inner ?? '');
  return settingsByKey.get(key)?.isVerbatim === true;
}

import { byCodePoint } from '@tserf/core/internal';

/**
 * A value that can be printed as JSON. Objects correspond to Go structs and keep their field order.
 * Use a `Map` when the keys are data; it is printed sorted by key. (JavaScript would move keys such
 * as `"10"` to the front of an object.)
 */
export type JsonValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | readonly JsonValue[]
  | ReadonlyMap<string, JsonValue>
  | { readonly [field: string]: JsonValue };

/**
 * Converts a value to tserf's JSON conventions: `launchedAt` becomes `launched_at`, `isPublic`
 * becomes `public`, and `undefined` becomes `null`. `Map` keys are treated as data and left
 * unchanged.
 */
export function toJson(value: unknown): JsonValue {
  return convert(value, fieldName);
}

/** Like `toJson`, but does not rename keys. Use it for objects whose keys may be data. */
export function toJsonKeepingKeys(value: unknown): JsonValue {
  return convert(value, (key) => key);
}

function convert(value: unknown, rename: (key: string) => string): JsonValue {
  const inner = (item: unknown) => convert(item, rename);
  if (value === undefined || value === null) return null;
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return value.map(inner);
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, inner(item)]));
  if (typeof value !== 'object') return value as JsonValue;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [rename(key), inner(item)]));
}

function fieldName(key: string): string {
  const name = key.replace(/^is(?=[A-Z])/, '').replace(/(?<=.)[A-Z]/g, (letter) => `_${letter}`);
  return name.toLowerCase();
}

/**
 * Go escapes these characters for HTML and older JavaScript, and escapes U+FFFD where it replaces
 * invalid UTF-8. Unlike Go, we also escape U+0080 to U+009F, which terminals interpret as control
 * codes.
 */
const ESCAPED = /[<>&\x80-\x9f\u2028\u2029\ufffd]/g;

function jsonString(text: string): string {
  return JSON.stringify(text).replace(
    ESCAPED,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/**
 * Formats JSON as Serf does, with two-space indentation and Go's escapes (protocol/command-line
 * §5.2).
 */
export function formatJson(value: JsonValue): string {
  return format(value, '\n');
}

/** Like {@link formatJson}, but on a single line. */
export function formatJsonLine(value: JsonValue): string {
  return format(value, '');
}

/** `newline` is a line break with the indentation of the value, or empty. */
function format(value: JsonValue, newline: string): string {
  if (typeof value === 'string') return jsonString(value);
  if (value === null || typeof value !== 'object') return String(value);

  const deeper = newline && `${newline}  `;
  const enclose = (open: string, items: readonly string[], close: string) =>
    open + (items.length === 0 ? '' : deeper + items.join(`,${deeper}`) + newline) + close;
  if (Array.isArray(value)) {
    const items = (value as readonly JsonValue[]).map((item) => format(item, deeper));
    return enclose('[', items, ']');
  }
  const fields = fieldsOf(value as Exclude<typeof value, readonly JsonValue[]>);
  const colon = newline === '' ? ':' : ': ';
  const lines = fields.map(([key, item]) => jsonString(key) + colon + format(item, deeper));
  return enclose('{', lines, '}');
}

function fieldsOf(
  value: ReadonlyMap<string, JsonValue> | { readonly [field: string]: JsonValue },
): [string, JsonValue][] {
  if (!(value instanceof Map)) return Object.entries(value);
  return [...(value as ReadonlyMap<string, JsonValue>)].sort(([a], [b]) => byCodePoint(a, b));
}

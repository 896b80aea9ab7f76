import type { EventRecord } from '@tserf/client';
import { sortedEntries } from '@tserf/command/experimental';
import { goQuote, wireEvent } from '@tserf/core/internal';

/**
 * Formats an event as `serf monitor` does: a heading, then the fields of the record, sorted
 * (protocol/command-line §4.9).
 */
export function formatEvent(event: EventRecord): string {
  const fields = wireEvent(event, event.type === 'query' ? event.id : undefined);
  const lines = Object.entries(fields).map(([key, value]) => `\t${key}: ${formatGoValue(value)}`);
  return ['Event Info:', ...lines].join('\n');
}

/**
 * Go writes larger integers as unsigned MessagePack. Serf reads them as unsigned Go integers, which
 * `%#v` prints in hexadecimal.
 */
const LARGEST_FIXINT = 127;

/**
 * Formats a field in Go's `%#v` syntax (protocol/command-line §5.3):
 * `"deploy"`, `[]byte{0x61}`, `0x7112`, `map[interface {}]interface {}{"role":"web"}`.
 */
export function formatGoValue(value: unknown): string {
  if (value === null || value === undefined) return '<nil>';
  if (value instanceof Uint8Array) return `[]byte${formatBytes(value)}`;
  return formatNested(value);
}

function formatNested(value: unknown): string {
  if (value === null || value === undefined) return 'interface {}(nil)';
  if (typeof value === 'string') return goQuote(value);
  if (typeof value === 'number' || typeof value === 'bigint')
    return value > LARGEST_FIXINT ? `0x${value.toString(16)}` : String(value);
  if (typeof value !== 'object') return String(value);
  if (value instanceof Uint8Array) return `[]uint8${formatBytes(value)}`;
  if (Array.isArray(value)) return `[]interface {}{${value.map(formatNested).join(', ')}}`;
  const fields = sortedEntries(value as Record<string, unknown>).map(
    ([key, item]) => `${goQuote(key)}:${formatNested(item)}`,
  );
  return `map[interface {}]interface {}{${fields.join(', ')}}`;
}

function formatBytes(bytes: Uint8Array): string {
  return `{${Array.from(bytes, (byte) => `0x${byte.toString(16)}`).join(', ')}}`;
}

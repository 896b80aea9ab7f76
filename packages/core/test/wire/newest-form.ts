import { MsgpackReader } from '../../src/wire/msgpack-reader.js';
import { MsgpackWriter } from '../../src/wire/msgpack-writer.js';

/*
 * Serf 0.9.4 encodes signed fields as unsigned integers, while the latest version encodes them as
 * signed integers (protocol/wire §2.1). These helpers convert those numbers and leave all other
 * bytes unchanged.
 */

const signedFields = new Set(['Timeout', 'UserStateLen', 'Nodes', 'State', 'Status']);

/** Converts a message from the encoding of Serf 0.9.4 to that of the latest version. */
export function inNewestForm(part: Uint8Array): Uint8Array {
  const out = new MsgpackWriter();
  let at = 1;
  out.raw(part.subarray(0, 1));
  if (part[0] === 8) {
    out.raw(part.subarray(1, 2));
    at = 2;
  }
  const reader = new MsgpackReader(part, at);
  copyValue(reader, part, out, []);
  const rest = reader.rest();
  // The relayed message is converted too.
  if (rest.length > 0) out.raw(inNewestForm(Uint8Array.of(8, ...rest)).subarray(1));
  return out.finish();
}

/** Converts a push/pull: header, members, user state. */
export function pushPullInNewestForm(message: Uint8Array): Uint8Array {
  const out = new MsgpackWriter().raw(message.subarray(0, 1));
  const reader = new MsgpackReader(message, 1);
  const header = copyValue(reader, message, out, []);
  for (let left = header.get('Nodes') ?? 0; left > 0; left -= 1)
    copyValue(reader, message, out, []);
  return out.raw(reader.rest()).finish();
}

/** Whether the fields of a message are sorted, as they are in every Serf version. */
export function hasSortedKeys(part: Uint8Array): boolean {
  const reader = new MsgpackReader(part, part[0] === 8 ? 2 : 1);
  const keys: string[] = [];
  for (let left = reader.mapHeader(); left > 0; left -= 1) {
    keys.push(reader.key());
    reader.skip();
  }
  return keys.every((key, index) => index === 0 || (keys[index - 1] ?? '') < key);
}

function copyValue(
  reader: MsgpackReader,
  source: Uint8Array,
  out: MsgpackWriter,
  path: string[],
): Map<string, number> {
  const numbers = new Map<string, number>();
  const start = reader.offset;
  const count = reader.mapHeader();
  out.raw(source.subarray(start, reader.offset));
  for (let entry = 0; entry < count; entry += 1) {
    const keyAt = reader.offset;
    const key = reader.key();
    out.raw(source.subarray(keyAt, reader.offset));
    const valueAt = reader.offset;
    if (isInteger(source[valueAt] as number)) {
      const value = Number(reader.integer());
      numbers.set(key, value);
      const isSigned = signedFields.has(key) || (key === 'Port' && path[0] === 'DestAddr');
      if (isSigned) out.int(value);
      else out.raw(source.subarray(valueAt, reader.offset));
    } else if (key === 'DestAddr') {
      copyValue(reader, source, out, [key]);
    } else {
      reader.skip();
      out.raw(source.subarray(valueAt, reader.offset));
    }
  }
  return numbers;
}

/** Whether a value with this first byte is an integer. */
function isInteger(first: number): boolean {
  return first < 0x80 || first >= 0xe0 || (first >= 0xcc && first <= 0xd3);
}

import { DecodeError } from './decode-error.js';
import { MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import type { Codec } from './struct-codec.js';
import { decodeUtf8 } from './utf8.js';

/** A member's tags, as key/value pairs. They are limited to 512 bytes in total when encoded. */
export type Tags = Readonly<Record<string, string>>;

/** A partial update of a member's tags. A tag that appears in both `set` and `delete` is set. */
export interface TagChanges {
  readonly set?: Tags;
  readonly delete?: readonly string[];
}

export function changeTags(tags: Tags, { set = {}, delete: deleted = [] }: TagChanges): Tags {
  const names = new Set(deleted);
  const kept = Object.entries(tags).filter(([name]) => !names.has(name));
  return { ...Object.fromEntries(kept), ...set };
}

/** The maximum size of a member's metadata, including the magic byte. */
export const metaLimitBytes = 512;

/**
 * The first byte of metadata that contains tags. Without it, the metadata is just the role, as in
 * old agents.
 */
const magic = 0xff;
const encoder = new TextEncoder();
const writer = new MsgpackWriter();

/**
 * Encodes tags as metadata (protocol/serf §5). Keys are sorted, because members treat any change in
 * the bytes as an update. Below Serf protocol 3, only the role is sent. The caller must check the
 * length.
 */
export function encodeTags(tags: Tags, protocol: number): Uint8Array {
  if (protocol < 3) return encoder.encode(tags['role'] ?? '');
  writer.reset();
  writer.byte(magic);
  tagMap.write(writer, tags);
  return writer.finish();
}

/**
 * Decodes the tags in a member's metadata. Corrupt tags are skipped so that the member stays
 * usable.
 */
export function decodeTags(meta: Uint8Array): Tags {
  const tags: Record<string, string> = Object.create(null);
  if (meta[0] !== magic) tags['role'] = decodeUtf8(meta, 0, meta.length, true);
  else {
    try {
      readTags(new MsgpackReader(meta, 1), tags);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
    }
  }
  return tags;
}

/** Tags as a map inside a message. */
export const tagMap: Codec<Tags> = {
  zero: Object.freeze(Object.create(null)),
  write(target, tags) {
    const keys = Object.keys(tags).sort(byCodePoint);
    target.mapHeader(keys.length);
    for (const key of keys) target.text(key).text(tags[key] ?? '');
  },
  read: (reader) => readTags(reader, Object.create(null)),
};

/** Reads tags into `tags`, which has no prototype so that any tag name is safe. */
function readTags(reader: MsgpackReader, tags: Record<string, string>): Tags {
  for (let left = reader.mapHeader(); left > 0; left -= 1) {
    const key = reader.key('lossy');
    tags[key] = reader.lossyText();
  }
  return tags;
}

/** Compares strings by their UTF-8 bytes, as Go does. UTF-16 order differs for some characters. */
export function byCodePoint(a: string, b: string): number {
  const bytesOfA = encoder.encode(a);
  const bytesOfB = encoder.encode(b);
  const shorter = Math.min(bytesOfA.length, bytesOfB.length);
  for (let index = 0; index < shorter; index += 1) {
    const difference = (bytesOfA[index] as number) - (bytesOfB[index] as number);
    if (difference !== 0) return difference;
  }
  return bytesOfA.length - bytesOfB.length;
}

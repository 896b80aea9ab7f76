import { DecodeError } from '../../wire/decode-error.js';
import { MsgpackReader } from '../../wire/msgpack-reader.js';
import { metaLimitBytes } from '../../wire/tags.js';

/** The magic byte that starts metadata containing tags. */
const magic = 0xff;

/**
 * Appended to the tags of a member that forwards new messages immediately. Serf ignores anything
 * after the tags.
 */
const marker = 0x01;

/** Adds the marker to encoded tags, if there is room. */
export function withMarker(meta: Uint8Array): Uint8Array {
  if (meta[0] !== magic || meta.length >= metaLimitBytes) return meta;
  const marked = new Uint8Array(meta.length + 1);
  marked.set(meta);
  marked[meta.length] = marker;
  return marked;
}

export function hasMarker(meta: Uint8Array): boolean {
  if (meta[0] !== magic || meta.at(-1) !== marker) return false;
  try {
    // A tag value could end with the same byte, so parse the tags to be sure.
    const reader = new MsgpackReader(meta, 1);
    reader.skip();
    return reader.remaining === 1;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return false;
  }
}

import { DecodeError } from '../wire/decode-error.js';
import { MsgpackReader } from '../wire/msgpack-reader.js';
import { metaLimitBytes } from '../wire/tags.js';

/*
 * A tserf member appends one byte of flags to its tags. Serf ignores anything after the tags
 * (protocol/serf §26.1).
 */

/** The magic byte that starts metadata containing tags. */
const magic = 0xff;

/** The member forwards new messages immediately, accepts pipelines, and watches other members. */
const tserfFlag = 0x01;

/** The member asks to be watched for a crash. */
const crashWatchFlag = 0x02;

/** The member embeds the library, and has no agent. */
const noAgentFlag = 0x04;

/** Adds the marker to encoded tags, if there is room. */
export function withMarker(
  meta: Uint8Array,
  { crashWatch, hasAgent = true }: { readonly crashWatch: boolean; readonly hasAgent?: boolean },
): Uint8Array {
  if (!hasRoom(meta)) return meta;
  const marked = new Uint8Array(meta.length + 1);
  marked.set(meta);
  marked[meta.length] =
    tserfFlag | (crashWatch ? crashWatchFlag : 0) | (hasAgent ? 0 : noAgentFlag);
  return marked;
}

export function hasMarker(meta: Uint8Array): boolean {
  return hasFlag(meta, tserfFlag);
}

export function asksForCrashWatch(meta: Uint8Array): boolean {
  return hasFlag(meta, crashWatchFlag);
}

/** Whether the member says that it has no agent, or would have the marker if it ran tserf. */
export function hasNoAgent(meta: Uint8Array): boolean {
  return hasMarker(meta) ? hasFlag(meta, noAgentFlag) : hasRoom(meta);
}

function hasRoom(meta: Uint8Array): boolean {
  return meta[0] === magic && meta.length < metaLimitBytes;
}

function hasFlag(meta: Uint8Array, flag: number): boolean {
  if (meta[0] !== magic || ((meta.at(-1) ?? 0) & flag) === 0) return false;
  try {
    // The last byte may belong to a tag's value, so parse the tags to be sure.
    const reader = new MsgpackReader(meta, 1);
    reader.skip();
    return reader.remaining === 1;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return false;
  }
}

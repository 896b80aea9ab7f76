import { DecodeError } from './decode-error.js';
import { messageType } from './messages.js';

/** The label's length is a single byte (protocol/wire §9). */
const maxLabelBytes = 255;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const noBytes = new Uint8Array(0);
let latest = { label: '', bytes: noBytes, header: noBytes };

/** The label's bytes, which encryption authenticates. Empty for the empty label. */
export function labelBytes(label: string): Uint8Array {
  return encoded(label).bytes;
}

/** The header that precedes every packet and outbound stream. Empty for the empty label. */
export function labelHeader(label: string): Uint8Array {
  return encoded(label).header;
}

/** The result of reading the label at the start of a packet or an accepted stream. */
export type LabelStart =
  /** Incomplete: more bytes are needed. */
  { readonly complete: false } | { readonly complete: true; readonly headerBytes: number };

/**
 * Compares the label at the start of `bytes` with this node's `label`. Throws BAD_LABEL for an
 * empty label and WRONG_LABEL for a different one.
 */
export function readLabel(bytes: Uint8Array, label: string): LabelStart {
  const expected = labelBytes(label);
  if (bytes.length === 0) return { complete: false };
  if (bytes[0] !== messageType.label) {
    if (expected.length > 0) throw new DecodeError('WRONG_LABEL', 'label missing');
    return { complete: true, headerBytes: 0 };
  }
  const length = bytes[1];
  if (length === undefined) return { complete: false };
  if (length === 0) throw new DecodeError('BAD_LABEL', 'label header cannot be empty');
  if (bytes.length < 2 + length) return { complete: false };
  if (length !== expected.length || !expected.every((byte, index) => byte === bytes[2 + index])) {
    throw new DecodeError('WRONG_LABEL', 'label belongs to another cluster');
  }
  return { complete: true, headerBytes: 2 + length };
}

/** Reads a packet's label without checking it. Returns an empty string if it has none. */
export function labelOf(packet: Uint8Array): string {
  if (packet[0] !== messageType.label) return '';
  return decoder.decode(packet.subarray(2, 2 + (packet[1] ?? 0)));
}

/** Caches only the most recent label, since a process normally uses just one. */
function encoded(label: string): { readonly bytes: Uint8Array; readonly header: Uint8Array } {
  if (label !== latest.label) {
    const bytes = encoder.encode(label);
    if (bytes.length > maxLabelBytes) {
      throw new RangeError(`label too long: ${bytes.length} bytes, more than ${maxLabelBytes}`);
    }
    const header = Uint8Array.of(messageType.label, bytes.length, ...bytes);
    latest = { label, bytes, header: bytes.length === 0 ? noBytes : header };
  }
  return latest;
}

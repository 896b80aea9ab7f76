import { type Answer, encode } from 'dns-packet';
import type { ZoneRecord } from '../records.js';
import { recordBytes } from '../wire.js';

/** Well below the limit of 65,535 bytes, so that a server answers within seconds. */
const longestUpdateBytes = 16_384;
const updateOpcode = 5 << 11;
/** Deletes one record and leaves others of the same name and type (RFC 2136 §2.5.4). */
const classNone = 254;

export interface Change {
  readonly action: 'add' | 'delete';
  readonly record: Answer;
}

/** A question for the records of one name and type. */
export function queryMessage(name: string, type: ZoneRecord['type']): Buffer {
  return encode({ type: 'query', questions: [{ name, type, class: 'IN' }] });
}

/** An update of a zone (RFC 2136 §2). The server makes all changes or none. */
export function updateMessage(zone: string, changes: readonly Change[]): Buffer {
  const header = encode({ flags: updateOpcode, questions: [{ name: zone, type: 'SOA' }] });
  header.writeUInt16BE(changes.length, 8);
  return Buffer.concat([header, ...changes.map(changeBytes)]);
}

/** Divides groups of changes into batches, each for one message. A group is never divided. */
export function batchesOf(groups: readonly (readonly Change[])[]): Change[][] {
  const batches: Change[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const group of groups) {
    const groupBytes = Buffer.concat(group.map(changeBytes)).length;
    if (bytes + groupBytes > longestUpdateBytes) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)?.push(...group);
    bytes += groupBytes;
  }
  return batches;
}

function changeBytes({ action, record }: Change): Buffer {
  const bytes = recordBytes(record);
  if (action === 'add') return bytes;
  // The library cannot write this class. The name is followed by the type, the class and the TTL, which must be 0.
  const classAt = record.name.length + 4;
  bytes.writeUInt16BE(classNone, classAt);
  bytes.writeUInt32BE(0, classAt + 2);
  return bytes;
}

import { type Answer, encode } from 'dns-packet';
import type { ZoneRecord } from '../records.js';
import { recordBytes } from '../wire.js';

/** Well below the limit of 65,535 bytes, so that the server responds within seconds. */
const maxUpdateBytes = 16_384;
const updateOpcode = 5 << 11;
/**
 * The class NONE, which deletes one record but leaves others with the same name and type (RFC 2136
 * §2.5.4).
 */
const classNone = 254;
const typeAny = 255;

export interface Change {
  readonly action: 'add' | 'delete';
  readonly record: Answer;
}

/** Builds a query for one name and type. */
export function queryMessage(name: string, type: ZoneRecord['type']): Buffer {
  return encode({ type: 'query', questions: [{ name, type, class: 'IN' }] });
}

/** Builds a zone update (RFC 2136 §2), which the server applies atomically. */
export function updateMessage(zone: string, changes: readonly Change[]): Buffer {
  const header = encode({ flags: updateOpcode, questions: [{ name: zone, type: 'SOA' }] });
  header.writeUInt16BE(changes.length, 8);
  return Buffer.concat([header, ...changes.map(changeBytes)]);
}

/**
 * Builds an update that changes nothing, and requires that a name has no records (RFC 2136 §2.4.5).
 * Unlike a query, it isn't answered from a wildcard.
 */
export function unusedNameMessage(zone: string, name: string): Buffer {
  const header = encode({ flags: updateOpcode, questions: [{ name: zone, type: 'SOA' }] });
  header.writeUInt16BE(1, 6);
  const prerequisite = changeBytes({
    action: 'delete',
    record: { type: 'NULL', name, data: Buffer.alloc(0) },
  });
  prerequisite.writeUInt16BE(typeAny, name.length + 2);
  return Buffer.concat([header, prerequisite]);
}

/** Packs groups of changes into batches of one message each, never splitting a group. */
export function batchesOf(groups: readonly (readonly Change[])[]): Change[][] {
  const batches: Change[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const group of groups) {
    const groupBytes = Buffer.concat(group.map(changeBytes)).length;
    if (bytes + groupBytes > maxUpdateBytes) {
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
  // The library cannot encode this class, so patch it in. The name is followed by the type, the
  // class and the TTL, which must be 0.
  const classAt = record.name.length + 4;
  bytes.writeUInt16BE(classNone, classAt);
  bytes.writeUInt32BE(0, classAt + 2);
  return bytes;
}

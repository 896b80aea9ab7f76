import { type Coordinate, coordinateProblem, dimensions } from '../../coordinates/coordinate.js';
import { formatEndpoint, parseEndpoint } from '../../wire/endpoint.js';
import { maxCatchUpTime } from '../lamport-clock.js';
import type { KnownPeer } from './restored-state.js';

export type ClockName = 'clock' | 'event-clock' | 'query-clock';

/** The content of one line of a snapshot (protocol/serf §19.1). */
export type SnapshotRecord =
  | { readonly type: 'alive'; readonly peer: KnownPeer }
  | { readonly type: 'not-alive'; readonly name: string }
  | { readonly type: ClockName; readonly time: number }
  | { readonly type: 'leave' }
  /** A failed peer that this node still tries to reach. Serf reads the line as a comment. */
  | { readonly type: 'failed'; readonly peer: KnownPeer }
  /** This node's coordinate. Serf reads the line as a comment. */
  | { readonly type: 'coordinate'; readonly coordinate: Coordinate };

const failedPrefix = '# failed: ';
const coordinatePrefix = '# coordinate: ';

/**
 * Encodes a record as a line, including the line break. Returns `undefined` if the name contains a
 * line break or a NUL byte. Both terminate a line and the format has no escaping, so such a name
 * could inject arbitrary records.
 */
export function encodeSnapshotRecord(record: SnapshotRecord): string | undefined {
  const line = lineOf(record);
  return line.includes('\n') || line.includes('\0') ? undefined : `${line}\n`;
}

function lineOf(record: SnapshotRecord): string {
  switch (record.type) {
    case 'alive':
      return `alive: ${peerText(record.peer)}`;
    case 'not-alive':
      return `not-alive: ${record.name}`;
    case 'clock':
    case 'event-clock':
    case 'query-clock':
      return `${record.type}: ${record.time}`;
    case 'leave':
      return 'leave';
    case 'failed':
      return failedPrefix + peerText(record.peer);
    case 'coordinate':
      return coordinatePrefix + JSON.stringify(record.coordinate);
    default:
      return record satisfies never;
  }
}

function peerText({ name, endpoint }: KnownPeer): string {
  return `${name} ${formatEndpoint(endpoint)}`;
}

/** A line without a record: a comment, or an invalid line. */
export type NoRecord = 'comment' | 'unknown';

/** Reads one line, without its line break. */
export function decodeSnapshotLine(line: string): SnapshotRecord | NoRecord {
  if (line.includes('\0')) return 'unknown';
  if (line.startsWith('#')) return decodeComment(line);
  if (line === 'leave') return { type: 'leave' };
  const end = line.indexOf(': ');
  const value = line.slice(end + 2);
  switch (end < 0 ? '' : line.slice(0, end)) {
    case 'alive':
      return decodePeer('alive', value);
    case 'not-alive':
      return { type: 'not-alive', name: value };
    case 'clock':
      return decodeClock('clock', value);
    case 'event-clock':
      return decodeClock('event-clock', value);
    case 'query-clock':
      return decodeClock('query-clock', value);
    // Old versions of Serf wrote these lines; no current version reads them.
    case 'coordinate':
      return 'comment';
    default:
      return 'unknown';
  }
}

/** Decodes a comment line. Unrecognized comments are skipped, as are corrupt tserf records. */
function decodeComment(line: string): SnapshotRecord | 'comment' {
  if (line.startsWith(failedPrefix)) {
    const record = decodePeer('failed', line.slice(failedPrefix.length));
    return record === 'unknown' ? 'comment' : record;
  }
  if (!line.startsWith(coordinatePrefix)) return 'comment';
  const coordinate = parseCoordinate(line.slice(coordinatePrefix.length));
  return coordinate === undefined ? 'comment' : { type: 'coordinate', coordinate };
}

/** A name may contain spaces, so split at the last one. */
function decodePeer(type: 'alive' | 'failed', text: string): SnapshotRecord | 'unknown' {
  const space = text.lastIndexOf(' ');
  const name = text.slice(0, Math.max(space, 0));
  const endpoint = parseEndpoint(text.slice(space + 1));
  if (name === '' || endpoint === undefined) return 'unknown';
  return { type, peer: { name, endpoint } };
}

/**
 * Ignores out-of-range times, such as the 2^64 − 1 that Serf may write. With such a clock, this
 * node's events would never be delivered (protocol/serf §24, 1).
 */
function decodeClock(type: ClockName, text: string): SnapshotRecord | 'unknown' {
  const time = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  return time <= maxCatchUpTime ? { type, time } : 'unknown';
}

function parseCoordinate(json: string): Coordinate | undefined {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return undefined;
  }
  if (!isCoordinate(value) || coordinateProblem(value, dimensions) !== undefined) return undefined;
  const { vec, error, adjustment, height } = value;
  return { vec, error, adjustment, height };
}

function isCoordinate(value: unknown): value is Coordinate {
  if (typeof value !== 'object' || value === null) return false;
  const { vec, error, adjustment, height } = value as Record<string, unknown>;
  return (
    Array.isArray(vec) &&
    [...vec, error, adjustment, height].every((number) => typeof number === 'number')
  );
}

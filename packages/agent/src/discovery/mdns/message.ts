import {
  type Answer,
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  type Packet,
  type Question,
} from 'dns-packet';
import type { FoundHost } from '../host-joiner.js';
import { isSameName } from './service.js';

/** Size limit from RFC 6762 §17. */
const maxMessageBytes = 9_000;
/** Queries with more questions than this are ignored, because no agent sends them. */
const maxQuestions = 32;
/**
 * This bit in a question's class requests a unicast answer (RFC 6762 §5.4). The decoder returns it
 * as part of the class.
 */
const unicastBit = 0x8000;

export interface Query {
  readonly id: number;
  /** Whether the unicast bit is set. */
  readonly wantsUnicast: boolean;
  readonly questions: readonly Question[];
}

/** Reads a query. Returns undefined for anything else. */
export function readQuery(bytes: Buffer): Query | undefined {
  const packet = read(bytes);
  const questions = packet?.questions ?? [];
  if (packet?.type !== 'query' || questions.length === 0 || questions.length > maxQuestions) {
    return undefined;
  }
  return { id: packet.id ?? 0, wantsUnicast: questions.some(asksForUnicast), questions };
}

function asksForUnicast(question: Question): boolean {
  const number = /^UNKNOWN_(\d+)$/.exec(question.class ?? '')?.[1];
  return number !== undefined && Number(number) >= unicastBit;
}

export function queryFor(serviceName: string): Buffer {
  return encode({
    type: 'query',
    id: 0,
    questions: [{ type: 'PTR', name: serviceName, class: 'IN' }],
  });
}

/**
 * Builds a response as Serf does: it omits the question, and echoes the query ID only for unicast
 * (protocol/agent §9).
 */
export function replyTo(query: Query, answers: readonly Answer[]): Buffer {
  return encode({
    type: 'response',
    id: query.wantsUnicast ? query.id : 0,
    flags: AUTHORITATIVE_ANSWER,
    answers: [...answers],
  });
}

/**
 * Returns the agents in a message that belong to the service: those with a PTR, an SRV, a TXT and
 * an address record (protocol/agent §9).
 */
export function readFoundHosts(bytes: Buffer, serviceName: string): FoundHost[] {
  const packet = read(bytes);
  if (packet?.type !== 'response') return [];
  const records = [...(packet.answers ?? []), ...(packet.additionals ?? [])];
  return records.flatMap((record) =>
    record.type === 'PTR' && isSameName(record.name, serviceName)
      ? (foundHost(records, record.data) ?? [])
      : [],
  );
}

function foundHost(records: readonly Answer[], instance: string): FoundHost | undefined {
  let place: { readonly port: number; readonly target: string } | undefined;
  let hasText = false;
  for (const record of records) {
    if (record.type === 'SRV' && isSameName(record.name, instance)) place = record.data;
    if (record.type === 'TXT' && isSameName(record.name, instance)) hasText = true;
  }
  if (place === undefined || place.port === 0 || !hasText) return undefined;
  const { port, target } = place;
  for (const record of records) {
    if (record.type !== 'A' && record.type !== 'AAAA') continue;
    if (isSameName(record.name, target)) return { host: record.data, port };
  }
  return undefined;
}

/**
 * Decodes a message, or returns undefined if it is invalid. All errors are caught because
 * `dns-packet` throws many different ones for malformed input.
 */
function read(bytes: Buffer): Packet | undefined {
  if (bytes.length > maxMessageBytes) return undefined;
  try {
    return decode(bytes);
  } catch {
    return undefined;
  }
}

import {
  type Answer,
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  encodingLength,
  type OptAnswer,
  type Question,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
} from 'dns-packet';
import type { DnsRecordTable } from './record-table.js';
import { headerBytes, recordBytes } from './wire.js';

/**
 * The UDP payload size that this server advertises. Larger packets may be fragmented, so most
 * clients advertise the same.
 */
const unfragmentedBytes = 1_232;
/**
 * The largest UDP response. A client's advertised size is honored up to this limit, because some
 * clients, such as HAProxy, never retry over TCP. The cap bounds amplification from spoofed source
 * addresses, and is below the maximum datagram size on macOS.
 */
const maxUdpBytes = 8_192;
/** The limit for clients without EDNS (RFC 1035 §4.2.1). */
const minUdpBytes = 512;
const maxTcpBytes = 65_535;

const responseBit = 0x80;
const opcodeBits = 0x78;
const recursionDesiredBit = 0x01;

const codes = { formatError: 1, noSuchName: 3, notImplemented: 4, refused: 5 } as const;
/** The upper bits of the extended code BADVERS, 16 (RFC 6891 §9). The lower bits are 0. */
const badVersion = 1;

interface Query {
  readonly question: Question;
  /** Undefined for clients without EDNS. */
  readonly edns: OptAnswer | undefined;
}

/**
 * Answers a DNS query. Never throws, whatever the input. Returns undefined for messages that must
 * be ignored, such as responses, since two servers that answered each other's responses would loop
 * forever.
 */
export function respond(
  bytes: Buffer,
  table: DnsRecordTable,
  transport: 'udp' | 'tcp',
): Buffer | undefined {
  if (bytes.length < headerBytes || (bytes.readUInt8(2) & responseBit) !== 0) return undefined;
  if ((bytes.readUInt8(2) & opcodeBits) !== 0) return refusal(bytes, codes.notImplemented);
  const query = readQuery(bytes);
  if (query === undefined) return refusal(bytes, codes.formatError);

  const { question, edns } = query;
  const response = new Response(bytes, query, transport === 'tcp' ? maxTcpBytes : udpLimit(edns));
  if (edns !== undefined && edns.ednsVersion !== 0) return response.encode(0);
  const found = question.class === 'IN' ? table.find(question.name, question.type) : undefined;
  if (found === undefined) return response.encode(codes.refused);

  const isComplete = response.add('answers', rotateRandomly(found.answers));
  if (!isComplete) return response.encode(AUTHORITATIVE_ANSWER | TRUNCATED_RESPONSE);
  if (found.answers.length === 0) response.add('authorities', [found.soa]);
  for (const answer of found.answers)
    if (!response.add('additionals', table.addressesFor(answer))) break;
  return response.encode(AUTHORITATIVE_ANSWER | (found.nameExists ? 0 : codes.noSuchName));
}

/**
 * Rotates the items to a random start. Many clients use only the first address, so this spreads the
 * load.
 */
function* rotateRandomly<T>(items: readonly T[]): Generator<T> {
  const start = Math.floor(Math.random() * items.length);
  yield* items.slice(start);
  yield* items.slice(0, start);
}

/** Builds a response that never exceeds its size limit. */
class Response {
  readonly #query: Buffer;
  readonly #question: Question;
  readonly #sections = {
    answers: [] as Buffer[],
    authorities: [] as Buffer[],
    additionals: [] as Buffer[],
  };
  #freeBytes: number;

  constructor(bytes: Buffer, { question, edns }: Query, limitBytes: number) {
    this.#query = bytes;
    this.#question = question;
    this.#freeBytes = limitBytes - encodingLength({ questions: [question] });
    if (edns !== undefined) this.add('additionals', [optRecord(edns.ednsVersion)]);
  }

  /** Adds as many records as fit. Returns false if some were omitted. */
  add(section: 'answers' | 'authorities' | 'additionals', records: Iterable<Answer>): boolean {
    const asked = this.#question.name.toLowerCase();
    for (const record of records) {
      const full = bytesOf(record);
      const bytes = record.name === asked ? withoutName(full, record.name) : full;
      if (bytes.length > this.#freeBytes) return false;
      this.#freeBytes -= bytes.length;
      this.#sections[section].push(bytes);
    }
    return true;
  }

  /** Encodes the response. `flags` includes the response code. */
  encode(flags: number): Buffer {
    const id = this.#query.readUInt16BE(0);
    const copied = this.#query.readUInt16BE(2) & RECURSION_DESIRED;
    const questions = [this.#question];
    const head = encode({ type: 'response', id, flags: flags | copied, questions });
    const { answers, authorities, additionals } = this.#sections;
    head.writeUInt16BE(answers.length, 6);
    head.writeUInt16BE(authorities.length, 8);
    head.writeUInt16BE(additionals.length, 10);
    return Buffer.concat([head, ...answers, ...authorities, ...additionals]);
  }
}

/**
 * A cache of encoded records. Encoding dominates the cost of a response, and the same records are
 * sent repeatedly.
 */
const encoded = new WeakMap<Answer, Buffer>();

function bytesOf(record: Answer): Buffer {
  const bytes = encoded.get(record) ?? recordBytes(record);
  encoded.set(record, bytes);
  return bytes;
}

/**
 * Replaces a record's name with a compression pointer to the question, which follows the header
 * (RFC 1035 §4.1.4).
 */
function withoutName(bytes: Buffer, name: string): Buffer {
  const pointer = Buffer.of(0xc0, headerBytes);
  return Buffer.concat([pointer, bytes.subarray(name.length + 2)]);
}

/** Parses a query. Returns undefined if it is malformed. */
function readQuery(bytes: Buffer): Query | undefined {
  const [questions, answers, authorities, additionals] = [4, 6, 8, 10].map((at) =>
    bytes.readUInt16BE(at),
  );
  // Check the counts first, because the decoder allocates based on them. Two additional records
  // allow for EDNS and a signature.
  if (questions !== 1 || answers !== 0 || authorities !== 0 || (additionals ?? 0) > 2)
    return undefined;
  try {
    const packet = decode(bytes);
    const question = packet.questions?.[0];
    if (question === undefined) return undefined;
    // Reject a question that doesn't survive re-encoding. The decoder replaces non-text bytes, and
    // clients drop a response whose question differs from the one they sent.
    const encoded = encode({ questions: [question] }).subarray(headerBytes);
    if (!bytes.subarray(headerBytes, headerBytes + encoded.length).equals(encoded))
      return undefined;
    return { question, edns: packet.additionals?.find((record) => record.type === 'OPT') };
  } catch {
    return undefined;
  }
}

function udpLimit(edns: OptAnswer | undefined): number {
  return Math.min(maxUdpBytes, Math.max(minUdpBytes, edns?.udpPayloadSize ?? 0));
}

function optRecord(requestedVersion: number): OptAnswer {
  return {
    type: 'OPT',
    name: '.',
    udpPayloadSize: unfragmentedBytes,
    extendedRcode: requestedVersion === 0 ? 0 : badVersion,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
    options: [],
  };
}

/** Builds an error response with no question section, for queries that cannot be parsed. */
function refusal(query: Buffer, code: number): Buffer {
  const response = Buffer.alloc(headerBytes);
  query.copy(response, 0, 0, 2);
  response[2] = responseBit | (query.readUInt8(2) & (opcodeBits | recursionDesiredBit));
  response[3] = code;
  return response;
}

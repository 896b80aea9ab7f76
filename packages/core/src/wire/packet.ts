import { crc32 } from 'node:zlib';
import { decodeCompound, encodeCompound } from './compound.js';
import { compressedIfShorter, decodeCompressed } from './compression.js';
import { DecodeError } from './decode-error.js';
import { openSealed, sealInto, sealOverheadBytes } from './encryption.js';
import type { Keyring } from './keyring.js';
import { labelBytes, labelHeader, readLabel } from './label.js';
import { messageType } from './messages.js';

/** How this node wraps outgoing packets, and what it requires of incoming ones. */
export interface PacketSeal {
  /** Whether to compress outgoing packets. Compressed incoming packets are always accepted. */
  readonly compression: boolean;
  /** Without keys, packets are not encrypted. */
  readonly keyring: Keyring | undefined;
  /** Separates clusters on one network. At most 255 bytes; empty means none. */
  readonly label: string;
  /** Whether to reject unencrypted packets when a key is configured. */
  readonly verifyIncoming: boolean;
  /**
   * Whether to encrypt outgoing packets when a key is configured. Only disabled while encryption is
   * being rolled out (protocol/wire §8.5).
   */
  readonly verifyOutgoing: boolean;
}

export interface OpenedPacket {
  /**
   * The messages in order, each starting with its type byte. They are views of the packet or of its
   * decrypted or decompressed contents.
   */
  readonly parts: readonly Uint8Array[];
  /** The errors for any invalid parts. */
  readonly rejected: readonly DecodeError[];
}

/**
 * The largest datagram that every network carries in one piece: IPv6's minimum MTU of 1,280 bytes,
 * which many tunnels have, without the IPv6 and UDP headers. Messages are combined only up to this
 * size, because fragments are often dropped (protocol/wire §4.3).
 */
export const unfragmentedBytes = 1_232;

const noBytes = new Uint8Array(0);

/**
 * Maximum nesting depth of compounds and compressed messages, which can contain each other. Go has
 * no limit (protocol/wire §16 W6).
 */
const maxNesting = 8;
/**
 * Limits on the contents of one packet. No agent sends more messages than fit in one compound, or
 * more than a few datagrams' worth of data.
 */
const maxMessagesPerPacket = 1024;
const maxExpandedBytes = 1024 * 1024;

/**
 * Builds a datagram from messages (protocol/wire §4.1). Multiple messages form a compound. The
 * result is compressed if that makes it shorter, and then checksum, encryption and label are
 * applied. A message that needs none of these is returned as is.
 *
 * @throws {RangeError} If there are no parts, more than 255, or one is empty.
 */
export function sealPacket(
  parts: readonly Uint8Array[],
  checksum: boolean,
  seal: PacketSeal,
): Uint8Array {
  const [only] = parts;
  if (only?.length === 0) throw new RangeError('a packet must contain a message');
  const message = parts.length === 1 && only !== undefined ? only : encodeCompound(parts);
  const content = (seal.compression && compressedIfShorter(message)) || message;
  const header = labelHeader(seal.label);
  if (isSealing(seal)) {
    const plain = checksum ? framed(noBytes, content, true) : content;
    const packet = new Uint8Array(header.length + sealOverheadBytes + plain.length);
    packet.set(header);
    sealInto(packet, header.length, plain, seal.keyring, labelBytes(seal.label));
    return packet;
  }
  if (content === message && !checksum && header.length === 0) return message;
  return framed(header, content, checksum);
}

/** Prepends a header and, optionally, the checksum wrapper. */
function framed(header: Uint8Array, content: Uint8Array, checksum: boolean): Uint8Array {
  const contentAt = header.length + (checksum ? checksumHeaderBytes : 0);
  const bytes = new Uint8Array(contentAt + content.length);
  bytes.set(header);
  bytes.set(content, contentAt);
  if (checksum) writeChecksum(bytes, header.length);
  return bytes;
}

/**
 * Extracts the messages from a datagram (protocol/wire §4.2). The valid parts of a compound are
 * returned even if others are invalid.
 *
 * @throws {DecodeError} If no part is valid.
 */
export function openPacket(packet: Uint8Array, seal: PacketSeal): OpenedPacket {
  const plain = openChecksum(decrypted(withoutLabel(packet, seal.label), seal));
  if (plain.length === 0) throw new DecodeError('EMPTY', 'empty packet');
  if (plain[0] !== messageType.compound && plain[0] !== messageType.compressed) {
    return { parts: [plain], rejected: [] };
  }
  const unwrapper = new Unwrapper();
  unwrapper.unwrap(plain, 0);
  const { parts, rejected } = unwrapper;
  if (parts.length === 0) {
    throw rejected[0] ?? new DecodeError('EMPTY', 'packet without a message');
  }
  return { parts, rejected };
}

/**
 * Returns the maximum per-packet overhead of checksum, encryption and label. Encryption is counted
 * whenever there is a key, so that the overhead doesn't change when outgoing encryption is enabled.
 */
export function packetOverheadBytes(seal: PacketSeal): number {
  const encryption = seal.keyring?.enabled ? sealOverheadBytes : 0;
  return checksumHeaderBytes + encryption + labelHeader(seal.label).length;
}

/** Whether sent packets are encrypted. */
export function isSealing<Seal extends PacketSeal>(
  seal: Seal,
): seal is Seal & { readonly keyring: Keyring } {
  return seal.verifyOutgoing && seal.keyring?.enabled === true;
}

/** Whether received packets must be encrypted. */
export function isEncryptionRequired(seal: PacketSeal): boolean {
  return seal.verifyIncoming && seal.keyring?.enabled === true;
}

function withoutLabel(packet: Uint8Array, label: string): Uint8Array {
  if (packet.length === 0) throw new DecodeError('EMPTY', 'empty packet');
  const start = readLabel(packet, label);
  if (!start.complete) throw new DecodeError('BAD_LABEL', 'truncated label');
  return start.headerBytes === 0 ? packet : packet.subarray(start.headerBytes);
}

function decrypted(content: Uint8Array, seal: PacketSeal): Uint8Array {
  if (!seal.keyring?.enabled) return content;
  try {
    return openSealed(content, seal.keyring, labelBytes(seal.label));
  } catch (error) {
    if (!(error instanceof DecodeError) || seal.verifyIncoming) throw error;
    return content; // plaintext is still accepted while encryption is being rolled out
  }
}

/**
 * Unpacks compounds and compressed messages, with limits on the number of messages (valid or not)
 * and on the decompressed size.
 */
class Unwrapper {
  readonly parts: Uint8Array[] = [];
  readonly rejected: DecodeError[] = [];
  #visited = 0;
  #expandedBytes = 0;
  /** Set when the rest of this packet should be ignored. */
  #closed = false;

  unwrap(message: Uint8Array, depth: number): void {
    if (this.#closed) return;
    try {
      this.#visit(message, depth);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#reject(error);
    }
  }

  #visit(message: Uint8Array, depth: number): void {
    this.#visited += 1;
    if (this.#visited > maxMessagesPerPacket) {
      this.#closed = true;
      throw new DecodeError('TOO_LARGE', `packet with more than ${maxMessagesPerPacket} messages`);
    }
    const type = message[0];
    if (type === undefined) throw new DecodeError('EMPTY', 'empty message');
    if (type !== messageType.compound && type !== messageType.compressed) {
      this.parts.push(message);
    } else if (depth >= maxNesting) {
      throw new DecodeError('TOO_DEEP', `packet nested deeper than ${maxNesting} levels`);
    } else if (type === messageType.compound) {
      const cutOff = decodeCompound(message, (part) => this.unwrap(part, depth + 1));
      if (cutOff !== undefined) throw cutOff;
    } else {
      this.unwrap(this.#expand(message), depth + 1);
    }
  }

  #expand(message: Uint8Array): Uint8Array {
    // A failed decompression may have been expensive, so ignore the rest of the packet if this
    // throws.
    this.#closed = true;
    const left = maxExpandedBytes - this.#expandedBytes;
    const expanded = decodeCompressed(message.subarray(1), left);
    this.#closed = false;
    this.#expandedBytes += expanded.length;
    return expanded;
  }

  /** Keeps one error of each code, which is enough for counters and the log. */
  #reject(error: DecodeError): void {
    if (!this.rejected.some(({ code }) => code === error.code)) this.rejected.push(error);
  }
}

/** Type byte and CRC-32. */
const checksumHeaderBytes = 5;

/**
 * Writes the checksum header to `packet` at offset `at`. The checksum covers all bytes that follow
 * the header (protocol/wire §7).
 */
function writeChecksum(packet: Uint8Array, at: number): void {
  const sum = crc32(packet.subarray(at + checksumHeaderBytes));
  packet[at] = messageType.checksum;
  packet[at + 1] = sum >>> 24;
  packet[at + 2] = (sum >>> 16) & 0xff;
  packet[at + 3] = (sum >>> 8) & 0xff;
  packet[at + 4] = sum & 0xff;
}

/** Verifies and strips the checksum wrapper, if there is one. Throws BAD_CHECKSUM on a mismatch. */
function openChecksum(packet: Uint8Array): Uint8Array {
  if (packet[0] !== messageType.checksum || packet.length < checksumHeaderBytes) return packet;
  const content = packet.subarray(checksumHeaderBytes);
  const high = ((packet[1] as number) << 8) | (packet[2] as number);
  const low = ((packet[3] as number) << 8) | (packet[4] as number);
  if (crc32(content) !== high * 0x1_0000 + low) {
    throw new DecodeError('BAD_CHECKSUM', 'checksum mismatch');
  }
  return content;
}

/**
 * Thrown for an OpenSSH key, certificate or signature that is malformed or of a type that tserf
 * does not accept.
 */
export class SshFormatError extends Error {
  override readonly name = 'SshFormatError';
}

/**
 * A zero-copy reader for SSH data types (RFC 4251 §5). Throws `SshFormatError` if the input is
 * truncated.
 */
export class SshReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** The number of bytes read so far. */
  get offset(): number {
    return this.#offset;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  bytes(count: number): Buffer {
    if (count > this.#bytes.length - this.#offset)
      throw new SshFormatError('unexpected end of data');
    this.#offset += count;
    return this.#bytes.subarray(this.#offset - count, this.#offset);
  }

  uint32(): number {
    return this.bytes(4).readUInt32BE();
  }

  /** Reads a 64-bit integer, losing precision above 2^53. */
  uint64(): number {
    return Number(this.bytes(8).readBigUInt64BE());
  }

  string(): Buffer {
    return this.bytes(this.uint32());
  }

  text(): string {
    return this.string().toString();
  }

  /**
   * Reads a positive integer of any size, and strips the leading zero byte that keeps it positive.
   */
  mpint(): Buffer {
    const bytes = this.string();
    const hasZero = bytes[0] === 0;
    const needsZero = (bytes[hasZero ? 1 : 0] ?? 0) >= 0x80;
    // Require the canonical encoding, so that equal keys have equal bytes.
    if (hasZero !== needsZero) throw new SshFormatError('invalid integer encoding');
    return bytes.subarray(hasZero ? 1 : 0);
  }

  end(): void {
    if (!this.isAtEnd) throw new SshFormatError('unexpected trailing data');
  }
}

/** Encodes each part as a length-prefixed SSH string. */
export function sshStrings(...parts: readonly (string | Buffer)[]): Buffer {
  return Buffer.concat(
    parts.flatMap((part) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(Buffer.byteLength(part));
      return [length, Buffer.from(part)];
    }),
  );
}

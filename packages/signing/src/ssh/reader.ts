/** Bytes that are no key, certificate or signature of OpenSSH, or one of a kind that tserf does not accept. */
export class SshFormatError extends Error {
  override readonly name = 'SshFormatError';
}

/** Reads the data types of SSH (RFC 4251 §5). It copies nothing, and throws `SshFormatError` when bytes are missing. */
export class SshReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** How many bytes have been read. */
  get offset(): number {
    return this.#offset;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  bytes(count: number): Buffer {
    if (count > this.#bytes.length - this.#offset) throw new SshFormatError('it ends too early');
    this.#offset += count;
    return this.#bytes.subarray(this.#offset - count, this.#offset);
  }

  uint32(): number {
    return this.bytes(4).readUInt32BE();
  }

  /** Rounded above 2^53. */
  uint64(): number {
    return Number(this.bytes(8).readBigUInt64BE());
  }

  string(): Buffer {
    return this.bytes(this.uint32());
  }

  text(): string {
    return this.string().toString();
  }

  /** A positive integer of any size, without the zero byte that keeps it positive. */
  mpint(): Buffer {
    const bytes = this.string();
    const hasZero = bytes[0] === 0;
    const needsZero = (bytes[hasZero ? 1 : 0] ?? 0) >= 0x80;
    // Each number has one form only, so that equal keys have equal bytes.
    if (hasZero !== needsZero) throw new SshFormatError('it contains an invalid number');
    return bytes.subarray(hasZero ? 1 : 0);
  }

  end(): void {
    if (!this.isAtEnd) throw new SshFormatError('it has bytes after its end');
  }
}

/** Each part with its length before it. */
export function sshStrings(...parts: readonly (string | Buffer)[]): Buffer {
  return Buffer.concat(
    parts.flatMap((part) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(Buffer.byteLength(part));
      return [length, Buffer.from(part)];
    }),
  );
}

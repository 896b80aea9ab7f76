/** Why input was rejected. These codes are also used as counter names. */
export type DecodeErrorCode =
  /** A message was expected, but the input is empty. */
  | 'EMPTY'
  /** The input ends prematurely. A stream may wait for more, but a packet is invalid. */
  | 'TRUNCATED'
  | 'UNKNOWN_TYPE'
  /** Invalid msgpack, or a value of the wrong type. */
  | 'BAD_BODY'
  /**
   * The body is encoded as an array. No agent does that, but random bytes often look like one
   * (protocol/membership M25).
   */
  | 'ARRAY_BODY'
  /** A number outside the range of its field. */
  | 'OUT_OF_RANGE'
  /** Text that is not valid UTF-8. */
  | 'BAD_TEXT'
  | 'BAD_NAME'
  | 'BAD_ADDRESS'
  | 'BAD_PORT'
  | 'BAD_VERSIONS'
  | 'BAD_META'
  | 'BAD_FILTER'
  | 'BAD_CHECKSUM'
  | 'BAD_COMPRESSION'
  | 'BAD_COMPOUND'
  | 'BAD_ENCRYPTION'
  /** Encrypted with an unknown key, or modified in transit. */
  | 'WRONG_KEY'
  /** Plaintext although encryption is required. */
  | 'NOT_ENCRYPTED'
  /** Encrypted, but this node has no keys. */
  | 'NO_KEYRING'
  | 'BAD_LABEL'
  | 'WRONG_LABEL'
  | 'TOO_LARGE'
  | 'TOO_DEEP';

/** The input can't be decoded. Callers should drop it, count it and continue. */
export class DecodeError extends Error {
  override readonly name: string = 'DecodeError';
  readonly code: DecodeErrorCode;

  constructor(code: DecodeErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

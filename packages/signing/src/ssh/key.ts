import { createHash, createPublicKey, verify } from 'node:crypto';
import { SshFormatError, SshReader, sshStrings } from './reader.js';

/** RFC 7517. Versions of `@types/node` differ in where they declare this type. */
type JsonWebKey = Readonly<Record<string, string>>;

/** An OpenSSH public key, optionally with a certificate. */
export interface SshKey {
  /** The key type, such as `ssh-ed25519`. */
  readonly type: string;
  /** The key without its certificate, in OpenSSH's wire format. Equal keys have equal bytes. */
  readonly bytes: Buffer;
  readonly jwk: JsonWebKey;
  /** Set only for keys on a FIDO device, such as a YubiKey. */
  readonly application: Buffer | undefined;
  readonly certificate?: Certificate;
}

/**
 * An authority's claims about a key (OpenSSH's PROTOCOL.certkeys). Trust them only if
 * `isSignedBy(authority, signed, signature)`.
 */
interface Certificate {
  readonly principals: readonly string[];
  /** Milliseconds since the epoch. */
  readonly validAfterMs: number;
  readonly validBeforeMs: number;
  readonly authority: SshKey;
  readonly signed: Buffer;
  readonly signature: Buffer;
}

type Owner = 'user' | 'host' | 'authority';

interface KeyType {
  /** Reads the fields that follow the type name. */
  read(reader: SshReader): JsonWebKey;
  /**
   * Returns the hash function for a signature type, null if the algorithm has a built-in one, or
   * undefined if the type is not accepted.
   */
  hash(signatureType: string, keyType: string): string | null | undefined;
  /** Converts a signature to the format that Node.js expects. */
  convert?(signature: Buffer): Buffer;
}

const base64 = (bytes: Buffer) => bytes.toString('base64url');

/** RFC 8709. */
const ed25519: KeyType = {
  read: (reader) => ({ kty: 'OKP', crv: 'Ed25519', x: base64(reader.string()) }),
  hash: (signatureType, keyType) => (signatureType === keyType ? null : undefined),
};

/** RFC 8332. Signatures with SHA-1 are not accepted. */
const rsa: KeyType = {
  read(reader) {
    const e = reader.mpint();
    const n = reader.mpint();
    if (n.length < 256) throw new SshFormatError('RSA keys need at least 2048 bits');
    return { kty: 'RSA', e: base64(e), n: base64(n) };
  },
  hash: (type) => (/^rsa-sha2-(256|512)$/.test(type) ? `sha${type.slice(-3)}` : undefined),
};

/** RFC 5656 §3.1. */
function ecdsa(bits: number, hash: string): KeyType {
  const size = Math.ceil(bits / 8);
  return {
    read(reader) {
      const curve = reader.text();
      const point = reader.string();
      if (curve !== `nistp${bits}` || point[0] !== 4 || point.length !== 1 + 2 * size)
        throw new SshFormatError('invalid ECDSA key');
      const x = point.subarray(1, 1 + size);
      const y = point.subarray(1 + size);
      return { kty: 'EC', crv: `P-${bits}`, x: base64(x), y: base64(y) };
    },
    hash: (signatureType, keyType) => (signatureType === keyType ? hash : undefined),
    convert(signature) {
      const reader = new SshReader(signature);
      const numbers = [reader.mpint(), reader.mpint()];
      reader.end();
      return Buffer.concat(numbers.flatMap((each) => [Buffer.alloc(size - each.length), each]));
    },
  };
}

const keyTypes: ReadonlyMap<string, KeyType> = new Map([
  ['ssh-ed25519', ed25519],
  ['ssh-rsa', rsa],
  ['ecdsa-sha2-nistp256', ecdsa(256, 'sha256')],
  ['ecdsa-sha2-nistp384', ecdsa(384, 'sha384')],
  ['ecdsa-sha2-nistp521', ecdsa(521, 'sha512')],
  ['sk-ssh-ed25519@openssh.com', ed25519],
  ['sk-ecdsa-sha2-nistp256@openssh.com', ecdsa(256, 'sha256')],
]);

const certificateSuffix = '-cert-v01@openssh.com';

/**
 * Parses a key or certificate in wire format. Only user certificates are accepted, unless `owner`
 * is `host`. An authority cannot be a certificate.
 *
 * @throws {SshFormatError} If the key is malformed or unsupported.
 */
export function readKey(bytes: Buffer, owner: Owner = 'user'): SshKey {
  const reader = new SshReader(bytes);
  const name = reader.text();
  const isCertificate = owner !== 'authority' && name.endsWith(certificateSuffix);
  const isOnDevice = name.startsWith('sk-');
  const suffix = isOnDevice ? '@openssh.com' : '';
  const type = isCertificate ? name.replace(certificateSuffix, suffix) : name;
  const keyType = keyTypes.get(type);
  if (keyType === undefined) throw new SshFormatError('the key type is not Ed25519, ECDSA or RSA');
  if (isCertificate) reader.string(); // nonce
  const start = reader.offset;
  const jwk = keyType.read(reader);
  const application = isOnDevice ? reader.string() : undefined;
  const plain = Buffer.concat([sshStrings(type), bytes.subarray(start, reader.offset)]);
  const certified = isCertificate && { certificate: readCertificate(reader, bytes, owner) };
  reader.end();
  return { type, bytes: plain, jwk, application, ...certified };
}

/**
 * Parses a line from a `.pub` file, such as `ssh-ed25519 AAAA… comment`.
 *
 * @throws {SshFormatError} If the key is malformed or unsupported.
 */
export function readKeyLine(line: string): SshKey {
  const [, encoded] = /^\s*\S+\s+(AAAA[A-Za-z\d+/]+=*)(?:\s|$)/.exec(line) ?? [];
  if (encoded === undefined) throw new SshFormatError('expected a public key: ssh-ed25519 AAAA…');
  return readKey(Buffer.from(encoded, 'base64'));
}

/** Says how to convert a public key as PuTTYgen saves it. Undefined for any other text. */
export function rfc4716Problem(text: string): string | undefined {
  return text.trimStart().startsWith('---- BEGIN SSH2 PUBLIC KEY ----')
    ? 'the key is in the format of PuTTYgen (convert it with "ssh-keygen -i -f FILE")'
    : undefined;
}

function readCertificate(reader: SshReader, bytes: Buffer, owner: Owner): Certificate {
  reader.uint64(); // serial number
  if (reader.uint32() !== (owner === 'host' ? 2 : 1))
    throw new SshFormatError(`the certificate is not for a ${owner}`);
  reader.string(); // id
  const principals: string[] = [];
  for (const list = new SshReader(reader.string()); !list.isAtEnd;) principals.push(list.text());
  const validAfterMs = reader.uint64() * 1_000;
  const validBeforeMs = reader.uint64() * 1_000;
  // Reject critical options, which restrict the certificate in ways that cannot be enforced for a
  // command.
  if (reader.string().length > 0)
    throw new SshFormatError('the certificate has critical options, such as force-command');
  reader.string(); // extensions
  reader.string(); // reserved
  const authority = readKey(reader.string(), 'authority');
  const signed = bytes.subarray(0, reader.offset);
  return { principals, validAfterMs, validBeforeMs, authority, signed, signature: reader.string() };
}

/** Returns a key's fingerprint as `ssh-add -l` shows it (`SHA256:…`). */
export function fingerprintOf({ bytes }: SshKey): string {
  return `SHA256:${sha256(bytes).toString('base64').replace(/=$/, '')}`;
}

/**
 * Verifies a signature in the format of RFC 4253 §6.6. Returns false if the key or signature is
 * malformed, or if a FIDO device signed without a touch.
 */
export function isSignedBy(key: SshKey, data: Buffer, signature: Buffer): boolean {
  const { type, jwk, application } = key;
  const keyType = keyTypes.get(type);
  try {
    const reader = new SshReader(signature);
    const hash = keyType?.hash(reader.text(), type);
    const raw = reader.string();
    // A FIDO device also signs its flags and counter (OpenSSH's PROTOCOL.u2f).
    const signed = application
      ? Buffer.concat([sha256(application), reader.bytes(5), sha256(data)])
      : data;
    reader.end();
    if (hash === undefined || lacksPresence(key, signature)) return false;
    const publicKey = createPublicKey({ key: jwk, format: 'jwk' });
    const converted = keyType?.convert?.(raw) ?? raw;
    return verify(hash, signed, { key: publicKey, dsaEncoding: 'ieee-p1363' }, converted);
  } catch {
    return false;
  }
}

/**
 * Whether a FIDO device signed without a touch, which any process on its machine could request. Its
 * signature ends with a flags byte and a four-byte counter (OpenSSH's PROTOCOL.u2f).
 */
export function lacksPresence({ application }: SshKey, signature: Buffer): boolean {
  const userPresent = 0x01;
  return application !== undefined && ((signature.at(-5) ?? 0) & userPresent) === 0;
}

function sha256(bytes: Buffer): Buffer {
  return createHash('sha256').update(bytes).digest();
}

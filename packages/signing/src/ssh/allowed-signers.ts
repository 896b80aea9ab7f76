import { encodingProblem } from '@tserf/core/internal';
import { isSignedBy, readKeyLine, rfc4716Problem, type SshKey } from './key.js';
import { SshFormatError, SshReader } from './reader.js';

/** One line of a file in the "allowed signers" format of ssh-keygen(1). */
export interface AllowedSigner {
  /** The 1-based line number. */
  readonly line: number;
  /** Comma-separated name patterns, such as `ada@example.com` or `*@example.com`. */
  readonly principals: string;
  /**
   * Comma-separated patterns for what may be signed. Unlike in OpenSSH, a line without any allows
   * nothing.
   */
  readonly namespaces: string;
  /** Whether the key is a certificate authority. */
  readonly isAuthority: boolean;
  /** Milliseconds since the epoch. Infinite if there is no limit. */
  readonly validAfterMs: number;
  readonly validBeforeMs: number;
  readonly key: SshKey;
}

/** @throws {SshFormatError} With a message that starts with `FILE:LINE: `. */
export function readAllowedSigners(text: string, file: string): AllowedSigner[] {
  return readLines(text, file, readSigner);
}

/**
 * Parses public keys, one per line.
 *
 * @throws {SshFormatError} With a message that starts with the file name.
 */
export function readKeyList(text: string, file: string): SshKey[] {
  if (text.startsWith('SSHKRL\n'))
    throw new SshFormatError(`${file}: expected public keys, one per line, got a binary KRL`);
  return readLines(text, file, readOnlyKey);
}

function readLines<Line>(
  text: string,
  file: string,
  read: (text: string, line: number) => Line,
): Line[] {
  return text.split('\n').flatMap((line, index) => {
    try {
      return /^\s*(#|$)/.test(line) ? [] : [read(line.trim(), index + 1)];
    } catch (cause) {
      if (!(cause instanceof SshFormatError)) throw cause;
      const encoding = line.includes('\0') ? encodingProblem(line) : undefined;
      const reason =
        encoding === undefined ? (rfc4716Problem(line) ?? cause.message) : `it ${encoding}`;
      throw new SshFormatError(`${file}:${index + 1}: invalid line: ${reason}`, { cause });
    }
  });
}

function readSigner(text: string, line: number): AllowedSigner {
  const [, principals, optionList = '', keyLine = ''] =
    /^("[^"]*"|\S+)\s+(?:((?:"[^"]*"|[^\s"])+)\s+)??(\S+\s+AAAA.*)$/.exec(text) ?? [];
  if (principals === undefined)
    throw new SshFormatError('expected NAME namespaces="ROLE,ROLE" ssh-ed25519 AAAA…');
  const options = readOptions(optionList);
  const isAuthority = options.has('cert-authority');
  const key = readOnlyKey(keyLine);
  if (key.certificate !== undefined)
    throw new SshFormatError('expected the public key of a person or of a certificate authority');
  if (/[\s,#](cert-authority|namespaces?\s*=|valid-\w+\s*=|[\w-]+=")/i.test(keyLine))
    throw new SshFormatError(
      'options must come before the key; anything after it is treated as a comment',
    );
  return {
    line,
    principals: readPrincipals(principals.replace(/^"(.*)"$/, '$1'), isAuthority),
    namespaces: readNamespaces(options.get('namespaces') ?? ''),
    isAuthority,
    validAfterMs: readTime(options.get('valid-after')) ?? Number.NEGATIVE_INFINITY,
    validBeforeMs: readTime(options.get('valid-before')) ?? Number.POSITIVE_INFINITY,
    key,
  };
}

/**
 * Rejects a line in which a key could be overlooked because it follows another word or another key,
 * for example after a missing newline.
 */
function readOnlyKey(text: string): SshKey {
  const key = readKeyLine(text);
  const [type = '', encoded = '', ...comment] = text.split(/\s+/);
  const actual = new SshReader(Buffer.from(encoded, 'base64')).text();
  if (type !== actual) throw new SshFormatError(`expected ${actual} before this key`);
  if (comment.some((word) => /^AAAA[A-Za-z\d+/]{40}/.test(word)))
    throw new SshFormatError('multiple keys (put each on its own line)');
  return key;
}

function readPrincipals(list: string, isAuthority: boolean): string {
  // Reject names that start with `@`, and `!` except on a certificate authority's line, where the
  // patterns select among the names in its certificates. Otherwise, these markers would look like a
  // ban but be treated as part of a name.
  if (/(^|,)@/.test(list) || (list.includes('!') && !isAuthority))
    throw new SshFormatError(
      'markers such as @revoked and ! are not supported (remove the line, or add the key to revoked_keys)',
    );
  if (/^$|["=]|cert-authority/i.test(list))
    throw new SshFormatError('expected a name first, such as ada@example.com');
  return list;
}

/**
 * Parses a list of namespaces. An exclusion that matches nothing is an error, because it would
 * grant the role that it was meant to withhold.
 */
function readNamespaces(list: string): string {
  const exclusions = list.split(',').filter((pattern) => /^\s*!|\s!/.test(pattern));
  const invalid = exclusions.find((pattern) => !/^!(?!\s).*(@tserf|\*)$/.test(pattern));
  if (invalid === undefined) return list;
  throw new SshFormatError(
    `the exclusion "${invalid}" never matches (write it as in "deploy.*@tserf,!deploy.db@tserf")`,
  );
}

function readOptions(list: string): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  for (const option of list.match(/(?:"[^"]*"|[^,"])+/g) ?? []) {
    const [, flag, name = flag, value = ''] =
      /^(?:(cert-authority)|(namespaces|valid-after|valid-before)="([^"]*)")$/i.exec(option) ?? [];
    if (name === undefined || options.has(name.toLowerCase())) {
      const known = 'cert-authority, namespaces="…", valid-after="…", valid-before="…"';
      throw new SshFormatError(`unknown or repeated option ${option} (valid options: ${known})`);
    }
    options.set(name.toLowerCase(), value);
  }
  return options;
}

/** Parses `YYYYMMDD[HHMM[SS]]` as local time, or as UTC with a `Z` suffix. */
function readTime(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, year, month, day, hour = '00', minute = '00', second = '00', zone] =
    /^(\d{4})(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)?)?(Z?)$/.exec(text) ?? [];
  const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`);
  if (Number.isNaN(ms)) throw new SshFormatError(`invalid time "${text}" (example: 20301231Z)`);
  return ms;
}

/**
 * Returns the principal that a line assigns to a key, or undefined if the line does not apply to
 * the key.
 */
export function principalOf(signer: AllowedSigner, key: SshKey): string | undefined {
  const { certificate } = key;
  if (signer.isAuthority !== (certificate !== undefined)) return undefined;
  if (!signer.key.bytes.equals((certificate?.authority ?? key).bytes)) return undefined;
  if (certificate === undefined) return signer.principals.split(',')[0];
  if (!isSignedBy(signer.key, certificate.signed, certificate.signature)) return undefined;
  return certificate.principals.find((name) => matchesPatterns(signer.principals, name));
}

/**
 * Implements PATTERNS in ssh_config(5). `*` and `?` are wildcards, and a leading `!` negates a
 * pattern.
 */
export function matchesPatterns(list: string, text: string): boolean {
  const matching = list.split(',').filter((pattern) => matches(pattern.replace(/^!/, ''), text));
  return matching.length > 0 && !matching.some((pattern) => pattern.startsWith('!'));
}

function matches(pattern: string, text: string): boolean {
  const escaped = pattern.replace(/[\\^$.|+()[\]{}]/g, '\\$&');
  return new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`, 's').test(text);
}

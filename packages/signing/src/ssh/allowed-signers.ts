import { isSignedBy, readKeyLine, type SshKey } from './key.js';
import { SshFormatError, SshReader } from './reader.js';

/** A line of a file in the format "allowed signers" of ssh-keygen(1). */
export interface AllowedSigner {
  /** The number of its line, from 1. */
  readonly line: number;
  /** Patterns for names, separated by commas: `ada@example.com`, `*@example.com`. */
  readonly principals: string;
  /** Patterns for what may be signed, separated by commas. Unlike in OpenSSH, a line without them allows nothing. */
  readonly namespaces: string;
  /** The key signs certificates, whose keys sign the messages. */
  readonly isAuthority: boolean;
  /** Milliseconds since the epoch; infinite without a limit. */
  readonly validAfterMs: number;
  readonly validBeforeMs: number;
  readonly key: SshKey;
}

/** @throws {SshFormatError} that begins with `FILE:LINE: ` */
export function readAllowedSigners(text: string, file: string): AllowedSigner[] {
  return readLines(text, file, readSigner);
}

/**
 * Reads public keys, one in each line.
 *
 * @throws {SshFormatError} that begins with the name of the file
 */
export function readKeyList(text: string, file: string): SshKey[] {
  if (text.startsWith('SSHKRL\n'))
    throw new SshFormatError(`${file}: expected public keys, one in each line, got a binary KRL`);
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
      throw new SshFormatError(`${file}:${index + 1}: invalid line: ${cause.message}`, { cause });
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
    throw new SshFormatError('options must come before the key; after it, they are a comment');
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

/** Refuses a line whose key could be overlooked: one after another word, or after another key, as when a line break is missing. */
function readOnlyKey(text: string): SshKey {
  const key = readKeyLine(text);
  const [type = '', encoded = '', ...comment] = text.split(/\s+/);
  const actual = new SshReader(Buffer.from(encoded, 'base64')).text();
  if (type !== actual) throw new SshFormatError(`expected ${actual} before this key`);
  if (comment.some((word) => /^AAAA[A-Za-z\d+/]{40}/.test(word)))
    throw new SshFormatError('it has several keys (put each on a line of its own)');
  return key;
}

function readPrincipals(list: string, isAuthority: boolean): string {
  // The patterns of an authority select among the names in its certificates. Anywhere else, these look like a ban but are a name.
  if (/(^|,)@/.test(list) || (list.includes('!') && !isAuthority))
    throw new SshFormatError(
      'markers such as @revoked and ! are not supported (remove the line, or put the key into revoked_keys)',
    );
  if (/^$|["=]|cert-authority/i.test(list))
    throw new SshFormatError('it must begin with a name, such as ada@example.com');
  return list;
}

/** An exclusion that matches nothing would grant the role that it was meant to withhold. */
function readNamespaces(list: string): string {
  const exclusions = list.split(',').filter((pattern) => /^\s*!|\s!/.test(pattern));
  const wrong = exclusions.find((pattern) => !/^!(?!\s).*(@tserf|\*)$/.test(pattern));
  if (wrong === undefined) return list;
  throw new SshFormatError(
    `the exclusion "${wrong}" never matches (write it as in "deploy.*@tserf,!deploy.db@tserf")`,
  );
}

function readOptions(list: string): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  for (const option of list.match(/(?:"[^"]*"|[^,"])+/g) ?? []) {
    const [, flag, name = flag, value = ''] =
      /^(?:(cert-authority)|(namespaces|valid-after|valid-before)="([^"]*)")$/i.exec(option) ?? [];
    if (name === undefined || options.has(name.toLowerCase())) {
      const known = 'cert-authority, namespaces="…", valid-after="…", valid-before="…"';
      throw new SshFormatError(`unknown or repeated option ${option} (there are: ${known})`);
    }
    options.set(name.toLowerCase(), value);
  }
  return options;
}

/** `YYYYMMDD[HHMM[SS]]` in local time, or with `Z` behind it in UTC. */
function readTime(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, year, month, day, hour = '00', minute = '00', second = '00', zone] =
    /^(\d{4})(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)?)?(Z?)$/.exec(text) ?? [];
  const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`);
  if (Number.isNaN(ms)) throw new SshFormatError(`invalid time "${text}" (example: 20301231Z)`);
  return ms;
}

/** The name under which a line knows the owner of a key; undefined if the line is not about this key. */
export function principalOf(signer: AllowedSigner, key: SshKey): string | undefined {
  const { certificate } = key;
  if (signer.isAuthority !== (certificate !== undefined)) return undefined;
  if (!signer.key.bytes.equals((certificate?.authority ?? key).bytes)) return undefined;
  if (certificate === undefined) return signer.principals.split(',')[0];
  if (!isSignedBy(signer.key, certificate.signed, certificate.signature)) return undefined;
  return certificate.principals.find((name) => matchesPatterns(signer.principals, name));
}

/** PATTERNS of ssh_config(5): `*` and `?` are wildcards, and a matching pattern with `!` before it excludes the text. */
export function matchesPatterns(list: string, text: string): boolean {
  const matching = list.split(',').filter((pattern) => matches(pattern.replace(/^!/, ''), text));
  return matching.length > 0 && !matching.some((pattern) => pattern.startsWith('!'));
}

function matches(pattern: string, text: string): boolean {
  const escaped = pattern.replace(/[\\^$.|+()[\]{}]/g, '\\$&');
  return new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`, 's').test(text);
}

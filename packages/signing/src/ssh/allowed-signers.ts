import { isSignedBy, readKeyLine, type SshKey } from './key.js';
import { SshFormatError } from './reader.js';

/** A line of a file in the format "allowed signers" of ssh-keygen(1). */
export interface AllowedSigner {
  /** Patterns for names, separated by commas: `ada@example.com`, `*@example.com`. */
  readonly principals: string;
  /** Patterns for what may be signed, separated by commas. */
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
  return readLines(text, file, readKeyLine);
}

function readLines<Line>(text: string, file: string, read: (line: string) => Line): Line[] {
  return text.split('\n').flatMap((line, index) => {
    try {
      return /^\s*(#|$)/.test(line) ? [] : [read(line.trim())];
    } catch (cause) {
      if (!(cause instanceof SshFormatError)) throw cause;
      throw new SshFormatError(`${file}:${index + 1}: invalid line: ${cause.message}`, { cause });
    }
  });
}

function readSigner(line: string): AllowedSigner {
  const [, principals, optionList = '', keyLine = ''] =
    /^("[^"]*"|\S+)\s+(?:((?:"[^"]*"|[^\s"])+)\s+)??(\S+\s+AAAA.*)$/.exec(line) ?? [];
  if (principals === undefined)
    throw new SshFormatError('expected NAME namespaces="ROLE,ROLE" ssh-ed25519 AAAA…');
  // Otherwise a forgotten name would give the key all roles.
  if (/namespaces=|cert-authority|valid-\w+=/i.test(principals))
    throw new SshFormatError('it must begin with a name, such as ada@example.com');
  const key = readKeyLine(keyLine);
  const options = readOptions(optionList);
  if (key.certificate !== undefined || /^[^\s]*[="]|^cert-authority/i.test(keyLine))
    throw new SshFormatError('expected the public key of a person or of a certificate authority');
  return {
    principals: principals.replaceAll('"', ''),
    namespaces: options.get('namespaces') ?? '*',
    isAuthority: options.has('cert-authority'),
    validAfterMs: readTime(options.get('valid-after')) ?? Number.NEGATIVE_INFINITY,
    validBeforeMs: readTime(options.get('valid-before')) ?? Number.POSITIVE_INFINITY,
    key,
  };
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

import type { StandardSchemaV1 } from '@standard-schema/spec';
import { OperationError, type OperationErrorCode } from '@tserf/core/internal';

/**
 * Discovers members for join addresses such as `provider=aws …`. A provider must be its module's
 * default export.
 */
export interface JoinProvider<Config = Readonly<Record<string, string>>> {
  /**
   * A schema for the address's keys, from Zod or any Standard Schema library. Without it, any keys
   * are accepted.
   */
  readonly options?: StandardSchemaV1<unknown, Config>;
  /**
   * Resolves to the addresses of all discoverable members, with a port if it is known, such as
   * `10.0.0.5` or `10.0.0.6:7000`. The agent filters out its own address, and retries after an
   * error.
   */
  resolve(config: Config, signal: AbortSignal): Promise<readonly string[]>;
}

/** A join address that names a provider: `provider=aws tag_key=cluster tag_value=web`. */
export interface ProviderAddress {
  /** `aws`, `docker`, `dns`, or the package name or file path of a third-party provider. */
  readonly provider: string;
  /** The other keys with their values. */
  readonly keys: Readonly<Record<string, string>>;
}

/** A join address's provider is unknown, rejects its keys, or failed to find members. */
export class ProviderError extends OperationError {
  /** Whether the only problem is that the provider is not installed on this machine. */
  readonly isNotInstalled: boolean;

  constructor(message: string, options: ProviderErrorOptions = {}) {
    super(options.code ?? 'INVALID', message, { cause: options.cause });
    this.isNotInstalled = options.isNotInstalled ?? false;
  }
}

interface ProviderErrorOptions {
  readonly code?: OperationErrorCode;
  readonly cause?: unknown;
  readonly isNotInstalled?: boolean;
}

export function isProviderAddress(text: string): boolean {
  return text.includes('provider=');
}

/** Tokenizes any string into whitespace, a key, `=` and an optionally quoted value. */
const pieces = /(\s*)([^\s="]*)(=?)("(?:[^"\\]|\\.?)*"?|\S*)/gs;

/**
 * Parses whitespace-separated `key=value` pairs. Values that contain whitespace must be
 * double-quoted, with `"` and `\` escaped by a backslash.
 *
 * @throws {ProviderError} With a message that names the invalid key and contains no secrets.
 */
export function parseProviderAddress(text: string): ProviderAddress {
  const keys = new Map<string, string>();
  let last = '';
  for (const [piece, spaces, key = '', equals, value = ''] of text.matchAll(pieces)) {
    if (piece.trim() === '') continue;
    if (spaces === '' && last !== '') {
      throw new ProviderError(`missing space after the value of '${last}'`);
    }
    if (key === '' || equals === '') {
      const what = isSecretKey(last) ? `the text after '${last}'` : `'${piece.trim()}'`;
      throw new ProviderError(`${what} is not KEY=VALUE (quote values that contain spaces)`);
    }
    if (keys.has(key)) throw new ProviderError(`'${key}' is given twice`);
    keys.set(key, unquoted(key, value));
    last = key;
  }
  const provider = keys.get('provider');
  if (!provider) throw new ProviderError("'provider' is missing");
  keys.delete('provider');
  return { provider, keys: Object.fromEntries(keys) };
}

function unquoted(key: string, value: string): string {
  if (!value.startsWith('"')) return value;
  if (!/^"(?:[^"\\]|\\.)*"$/s.test(value)) {
    throw new ProviderError(`the value of '${key}' has no closing quote`);
  }
  return value.slice(1, -1).replace(/\\(.)/gs, '$1');
}

/** The inverse of `parseProviderAddress`. */
export function formatProviderAddress({ provider, keys }: ProviderAddress): string {
  return Object.entries({ provider, ...keys })
    .map(([key, value]) => `${key}=${/[\s"\\]/.test(value) ? quoted(value) : value}`)
    .join(' ');
}

function quoted(value: string): string {
  return `"${value.replace(/["\\]/g, '\\$&')}"`;
}

/**
 * Whether a key's value must be kept out of messages and output. The decision is based on the key's
 * name, so that providers don't have to declare their secrets.
 */
export function isSecretKey(key: string): boolean {
  return /secret|token|password|access_key|api_key/i.test(key);
}

/** The keys of a join address whose values are secret. */
export function secretKeysIn(text: string): string[] {
  const keys = [...text.matchAll(pieces)].map(([, , key = '', equals]) => (equals ? key : ''));
  return keys.filter(isSecretKey);
}

/** Redacts secrets in a join address, even an invalid one. */
export function maskSecrets(text: string): string {
  let isSecret = false;
  return text.replace(pieces, (piece, spaces, key, equals, _value, offset) => {
    // A piece without a key may be the rest of an unquoted previous value.
    const belongsToLast = equals === '' || (spaces === '' && offset > 0);
    if (!belongsToLast) isSecret = isSecretKey(key);
    if (!isSecret) return piece;
    return belongsToLast ? '' : `${spaces}${key}=***`;
  });
}

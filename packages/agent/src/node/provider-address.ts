import type { StandardSchemaV1 } from '@standard-schema/spec';
import { OperationError, type OperationErrorCode } from '@tserf/core/internal';

/** Finds members to join, for addresses such as `provider=aws …`. It is the default export of its module. */
export interface JoinProvider<Config = Readonly<Record<string, string>>> {
  /** Checks the keys of the address, by Zod or a similar library. Without it, any keys are accepted. */
  readonly options?: StandardSchemaV1<unknown, Config>;
  /**
   * Resolves to the addresses of all members that can be found, with a port if it is known: `10.0.0.5`, `10.0.0.6:7000`. The
   * agent leaves itself out, and asks again after an error.
   */
  resolve(config: Config, signal: AbortSignal): Promise<readonly string[]>;
}

/** A join address that names a provider: `provider=aws tag_key=cluster tag_value=web`. */
export interface ProviderAddress {
  /** `aws`, `docker` or `dns`, or the package or file of another provider. */
  readonly provider: string;
  /** The other keys with their values. */
  readonly keys: Readonly<Record<string, string>>;
}

/** A join address whose provider is unknown, refuses the keys, or cannot find members. */
export class ProviderError extends OperationError {
  /** This machine does not have the provider. Another one may. */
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

/** Blanks, a key, `=` and a value, which may have quotes. Matches any text piece by piece. */
const pieces = /(\s*)([^\s="]*)(=?)("(?:[^"\\]|\\.?)*"?|\S*)/gs;

/**
 * Splits `key=value` pairs at blanks. A value with blanks is in double quotes, in which `\` stands before `"` and `\`.
 *
 * @throws {ProviderError} that names the wrong key, and contains no secret
 */
export function parseProviderAddress(text: string): ProviderAddress {
  const keys = new Map<string, string>();
  let last = '';
  for (const [piece, blanks, key = '', equals, value = ''] of text.matchAll(pieces)) {
    if (piece.trim() === '') continue;
    if (blanks === '' && last !== '') {
      throw new ProviderError(`a blank is missing after the value of '${last}'`);
    }
    if (key === '' || equals === '') {
      const what = isSecretKey(last) ? `the text after '${last}'` : `'${piece.trim()}'`;
      throw new ProviderError(`${what} is not KEY=VALUE (put values with blanks in quotes)`);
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

/** The text that `parseProviderAddress` reads as this address. */
export function formatProviderAddress({ provider, keys }: ProviderAddress): string {
  return Object.entries({ provider, ...keys })
    .map(([key, value]) => `${key}=${/[\s"\\]/.test(value) ? quoted(value) : value}`)
    .join(' ');
}

function quoted(value: string): string {
  return `"${value.replace(/["\\]/g, '\\$&')}"`;
}

/** Whether no message or output may contain the value of a key. Providers need not say which of their keys are secret. */
export function isSecretKey(key: string): boolean {
  return /secret|token|password|access_key|api_key/i.test(key);
}

/** The keys of a join address whose values are secret. */
export function secretKeysIn(text: string): string[] {
  const keys = [...text.matchAll(pieces)].map(([, , key = '', equals]) => (equals ? key : ''));
  return keys.filter(isSecretKey);
}

/** Replaces secrets in a join address, also in an invalid one. */
export function maskSecrets(text: string): string {
  let isSecret = false;
  return text.replace(pieces, (piece, blanks, key, equals, _value, offset) => {
    // Without a key of its own, it may belong to the value before, whose quotes are missing.
    const belongsToLast = equals === '' || (blanks === '' && offset > 0);
    if (!belongsToLast) isSecret = isSecretKey(key);
    if (!isSecret) return piece;
    return belongsToLast ? '' : `${blanks}${key}=***`;
  });
}

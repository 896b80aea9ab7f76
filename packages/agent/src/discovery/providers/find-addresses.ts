import { abortable, isOperationError, parseJoinAddress, withSignal } from '@tserf/core/internal';
import { isSecretKey, ProviderError, parseProviderAddress } from '../../node/provider-address.js';
import { loadProvider } from './provider.js';
import { reasonWithRemedy } from './tools.js';

/**
 * Timeout for one lookup. A provider may retry internally, but must not hold up the agent's own
 * retries for longer than this.
 */
const limitMs = 30_000;

export interface FindOptions {
  readonly signal?: AbortSignal | undefined;
  /** Directory from which third-party providers are resolved. Default: the working directory. */
  readonly dir?: string;
}

/**
 * Discovers members with a provider, such as `provider=aws tag_key=cluster tag_value=web`. The
 * lookup times out after 30 seconds.
 *
 * @returns Sorted addresses, which include a port only if the provider knows it.
 * @throws {ProviderError} If the provider cannot be loaded, rejects its options or fails. The
 *   message contains no secrets.
 * @example
 * ```ts
 * const join = await findAddresses('provider=dns name=seeds.example.com');
 * const cluster = await Cluster.start({ join });
 * ```
 */
export async function findAddresses(text: string, options: FindOptions = {}): Promise<string[]> {
  const address = parseProviderAddress(text);
  const find = await loadProvider(address, options.dir ?? process.cwd());
  let found: unknown;
  try {
    const { signal } = options;
    // `abortable` enforces the timeout even if the provider ignores its signal.
    found = await withSignal(signal ? [signal] : [], limitMs, (limited) =>
      abortable(limited, async () => find(limited)),
    );
  } catch (error) {
    // The provider's error may echo its options, so redact secrets and don't attach it as the
    // cause.
    const secrets = Object.entries(address.keys).filter(
      ([key, value]) => isSecretKey(key) && value,
    );
    const reason = secrets.reduce(
      (all, [, value]) => all.replaceAll(value, '***'),
      reasonWithRemedy(error),
    );
    const code = isOperationError(error) ? error.code : 'FAILED';
    throw new ProviderError(`provider=${address.provider}: ${reason}`, { code });
  }
  if (!Array.isArray(found)) {
    throw new ProviderError(
      `provider=${address.provider}: expected a list of addresses, got ${typeof found}`,
    );
  }
  return [...new Set(found.filter(isAddress))].sort();
}

/**
 * Whether a provider's result is a usable address. Machines that are still starting may have no
 * address yet, and a provider may return that as the string "undefined".
 */
function isAddress(found: unknown): found is string {
  if (typeof found !== 'string') return false;
  try {
    return !['', 'undefined', 'null'].includes(parseJoinAddress(found, 1).host);
  } catch {
    return false;
  }
}

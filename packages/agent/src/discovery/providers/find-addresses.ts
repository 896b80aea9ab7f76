import { abortable, isOperationError, parseJoinAddress, withSignal } from '@tserf/core/internal';
import { isSecretKey, ProviderError, parseProviderAddress } from '../../node/provider-address.js';
import { loadProvider } from './provider.js';
import { reasonWithRemedy } from './tools.js';

/** A provider may repeat requests that fail, but must not keep the agent from trying again. */
const limitMs = 30_000;

export interface FindOptions {
  readonly signal?: AbortSignal | undefined;
  /** Where packages and files of other providers are looked up. Default: the working directory. */
  readonly dir?: string;
}

/**
 * Finds members by a provider, such as `provider=aws tag_key=cluster tag_value=web`. Resolves to their sorted addresses, which
 * have a port only if the provider knows it.
 *
 * ```ts
 * const cluster = await Cluster.start({ join: await findAddresses('provider=dns name=seeds.example.com') });
 * ```
 *
 * @throws {ProviderError} without secrets in its message
 */
export async function findAddresses(text: string, options: FindOptions = {}): Promise<string[]> {
  const address = parseProviderAddress(text);
  const find = await loadProvider(address, options.dir ?? process.cwd());
  let found: unknown;
  try {
    const { signal } = options;
    // Also ends a provider that ignores its signal.
    found = await withSignal(signal ? [signal] : [], limitMs, (limited) =>
      abortable(limited, async () => find(limited)),
    );
  } catch (error) {
    // A provider's message may repeat what it was given. So may the error itself, which is no cause here for that reason.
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
    throw new ProviderError(`provider=${address.provider}: found ${typeof found}, not a list`);
  }
  return [...new Set(found.filter(isAddress))].sort();
}

/** Machines that are just starting may have no address yet, and `${undefined}` is a text. */
function isAddress(found: unknown): found is string {
  if (typeof found !== 'string') return false;
  try {
    return !['', 'undefined', 'null'].includes(parseJoinAddress(found, 1).host);
  } catch {
    return false;
  }
}

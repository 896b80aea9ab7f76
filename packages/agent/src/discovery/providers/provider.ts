import { fileURLToPath } from 'node:url';
import { nearestWord } from '@tserf/core/internal';
import { aboutKey } from '../../config/issue-text.js';
import {
  type JoinProvider,
  type ProviderAddress,
  ProviderError,
} from '../../node/provider-address.js';
import { checkOptions, importDefault, moduleUrl, PluginError } from '../../plugins/load-plugin.js';
import { builtInProviders } from './built-in-providers.js';
import { importTools } from './tools.js';

/** Providers that ship in optional tserf packages. */
const packages: ReadonlyMap<string, string> = new Map([
  ['aws', '@tserf/aws-tools'],
  ['docker', '@tserf/docker-tools'],
]);

/**
 * Loads an address's provider and validates its options. Returns a function that discovers members.
 *
 * @throws {ProviderError}
 */
export async function loadProvider(
  { provider, keys }: ProviderAddress,
  dir: string,
): Promise<(signal: AbortSignal) => Promise<unknown>> {
  try {
    const found = await importProvider(provider, dir);
    const { options } = found;
    const config =
      options === undefined ? keys : await checkOptions({ name: provider, options }, keys);
    return (signal) => found.resolve(config as typeof keys, signal);
  } catch (error) {
    if (!(error instanceof PluginError)) throw error;
    const problems = error.problems.map(({ message, path = [] }) =>
      path.length === 0 ? message : aboutKey(path.join('.'), message),
    );
    const isNotInstalled = error.problems.some(({ code }) => code === 'NOT_INSTALLED');
    throw new ProviderError(problems.join('; '), { cause: error, isNotInstalled });
  }
}

async function importProvider(provider: string, dir: string): Promise<JoinProvider> {
  const found = await defaultOf(provider, dir);
  if (typeof (found as Partial<JoinProvider> | undefined)?.resolve === 'function') {
    return found as JoinProvider;
  }
  const expected = 'export default { async resolve(config, signal) { … } }';
  throw new ProviderError(`'${provider}' is not a provider (expected ${expected})`);
}

async function defaultOf(provider: string, dir: string): Promise<unknown> {
  if (provider === 'dns') return (await import('./dns-provider.js')).dnsProvider;
  const tools = packages.get(provider);
  return tools === undefined
    ? importDefault(provider, urlOf(provider, dir))
    : (await importTools(tools, `provider=${provider}`))['default'];
}

/** Resolves a third-party provider in the same way as a plugin. */
function urlOf(provider: string, dir: string): string {
  try {
    return moduleUrl(provider, dir, 'provider');
  } catch (cause) {
    const isMissing = cause instanceof PluginError && cause.problems[0]?.code === 'NOT_INSTALLED';
    if (!isMissing || !/^\w+$/.test(provider)) throw cause;
    const meant = nearestWord(provider, builtInProviders);
    const remedy =
      meant === undefined ? `known: ${builtInProviders.join(', ')}` : `did you mean ${meant}?`;
    throw new ProviderError(`unknown provider '${provider}' (${remedy})`, {
      cause,
      isNotInstalled: meant === undefined,
    });
  }
}

/**
 * Returns the path of a provider's module, or `undefined` for built-in providers, whose names don't
 * depend on the directory.
 */
export function modulePath(provider: string, dir: string): string | undefined {
  return builtInProviders.includes(provider) ? undefined : fileURLToPath(urlOf(provider, dir));
}

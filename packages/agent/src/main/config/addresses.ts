import {
  interfaceBindAddress,
  interfaceExists,
  networkInterfaces,
  resolveBindAddress,
  textWithRemedy,
} from '@tserf/core/internal';
import { ConfigError } from '../../config/config-error.js';
import { type AgentConfig, defaultConfig, type SettingKey, type Settings } from './agent-config.js';

/** Checks whether the named interfaces exist (protocol/agent §5.1, 8 and 10). */
export function* interfaceProblems(settings: Settings): Generator<ConfigError> {
  for (const [key, what] of [
    ['interface', 'network interface'],
    ['mdns.interface', 'mDNS network interface'],
  ] as const) {
    const name = settings[key];
    if (!name || interfaceExists(name)) continue;
    const missing = `Invalid ${what}: route ip+net: no such network interface`;
    const message = `${missing} (available interfaces: ${Object.keys(networkInterfaces()).join(', ')})`;
    yield new ConfigError('BAD_ADDRESS', message, { path: [key] });
  }
}

/**
 * Resolves the bind and advertise addresses (protocol/agent §6.1, §6.3). `notice` is called if an
 * address was picked from an interface.
 *
 * @throws {ConfigError} With Serf's wording and a suggested fix.
 */
export async function resolveAddresses(
  settings: Settings,
  notice: (line: string) => void,
): Promise<Pick<AgentConfig, 'bind' | 'advertise'>> {
  const { interface: name } = settings;
  let bind = (await resolveAddress('bind', settings)) ?? defaultConfig.bind;
  if (name) {
    const { picked, ...address } = await resolving('interface', () =>
      interfaceBindAddress(name, bind),
    );
    if (picked) notice(`Using interface '${name}' address '${address.host}'`);
    bind = address;
  }
  return { bind, advertise: await resolveAddress('advertise', settings) };
}

async function resolveAddress(key: 'bind' | 'advertise', { [key]: text }: Settings) {
  return text ? resolving(key, () => resolveBindAddress(text, key)) : undefined;
}

/** Wraps an address resolution error in a ConfigError. */
export async function resolving<T>(key: SettingKey, resolve: () => T | Promise<T>): Promise<T> {
  try {
    return await resolve();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    throw new ConfigError('BAD_ADDRESS', textWithRemedy(error), { path: [key], cause: error });
  }
}

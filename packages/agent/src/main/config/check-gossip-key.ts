// Lets `tserf config check` predict whether an agent would refuse to start without a gossip key.
import { parseBindAddress } from '@tserf/core/internal';
import { missingKey } from '../../auth/gossip-key.js';
import { ConfigError } from '../../config/config-error.js';
import { mergeLayers } from '../../config/layers.js';
import { resolveAddresses, resolving } from './addresses.js';
import { defaultConfig, type Settings, type SettingsLayer } from './agent-config.js';
import { trustedNetworkVariable } from './make-config.js';
import { knownSettings } from './unresolved.js';

export async function missingKeyProblems(
  layers: readonly SettingsLayer[],
  isForOtherHost: boolean,
): Promise<ConfigError[]> {
  // An unresolved reference may stand for any address, so it counts as all interfaces.
  const host = await bindHost(knownSettings(layers), isForOtherHost);
  if (host === undefined) return [];
  const { handlers, operators, encrypt_key, keyring_file, trusted_network } = mergeLayers(layers);
  const isTrustedByVariable = !isForOtherHost && process.env[trustedNetworkVariable] === 'true';
  const problem = missingKey({
    bind: { host },
    handlers,
    operators,
    encryptionKey: encrypt_key,
    keyringFile: keyring_file,
    isNetworkTrusted: trusted_network ?? isTrustedByVariable,
  });
  return problem === undefined ? [] : [problem];
}

/**
 * Returns the host that the agent would listen on, or undefined for an invalid address, which other
 * checks report. For another machine, names are not resolved.
 */
async function bindHost(settings: Settings, isForOtherHost: boolean): Promise<string | undefined> {
  const { bind, interface: name } = settings;
  try {
    if (!isForOtherHost) return (await resolveAddresses(settings, () => {})).bind.host;
    if (name === 'lo' || name === 'lo0') return '127.0.0.1';
    return (bind ? await resolving('bind', () => parseBindAddress(bind)) : defaultConfig.bind).host;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return undefined;
  }
}

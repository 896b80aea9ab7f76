// Applies `rootRefusal` to a configuration, which can name code without containing any.
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { ConfigError } from '../../config/config-error.js';
import type { ReadFile } from '../../config/config-files.js';
import { located, mergeLayers } from '../../config/layers.js';
import { builtInProviders } from '../../discovery/providers/built-in-providers.js';
import {
  isProviderAddress,
  ProviderError,
  parseProviderAddress,
} from '../../node/provider-address.js';
import { rootRefusal } from '../../system/root-trust.js';
import type { Settings, SettingsLayer } from './agent-config.js';

/**
 * What the caller does with a configuration: `read` loads nothing and resolves no references, `check`
 * loads its plugins and providers to validate their options and resolves the references that it
 * can, and `run` starts an agent.
 */
export type ConfigUse = 'read' | 'check' | 'run';

/** Replaces a file's settings with an error if they would let another user choose what root runs. */
export function refuseUntrusted(read: ReadFile<Settings>, use: ConfigUse): ReadFile<Settings> {
  const { file, layer } = read;
  if (layer === undefined || use === 'read') return read;
  if (use === 'check' && !namesOtherCode(layer.settings)) return read;
  const refusal = rootRefusal(file);
  if (refusal === undefined) return read;
  const what = use === 'run' ? file : `the plugins and providers in ${file}`;
  return { file, error: new ConfigError('BAD_FILE', `Cannot use ${what}: ${refusal}`) };
}

/** Finds the paths through which another user could give orders to an agent that runs as root. */
export function untrustedPaths(layers: readonly SettingsLayer[]): ConfigError[] {
  const settings = mergeLayers(layers);
  return (['operators', 'revoked_keys', 'data_dir'] as const).flatMap((key) => {
    const path = settings[key];
    const refusal = path && rootRefusal(existingPart(path));
    if (!refusal) return [];
    return located(new ConfigError('BAD_VALUE', `'${key}': ${refusal}`, { path: [key] }), layers);
  });
}

/** `createDir` notices if another user is the first to create a missing directory in /tmp. */
function existingPart(path: string): string {
  return existsSync(path) || path === dirname(path) ? path : existingPart(dirname(path));
}

/** Whether the settings name a plugin or provider that is not part of tserf. */
function namesOtherCode({ handlers = [], start_join = [], retry_join = [] }: Settings): boolean {
  return (
    handlers.some(({ use }) => use !== undefined && !use.startsWith('@tserf/')) ||
    [...start_join, ...retry_join].filter(isProviderAddress).some(namesOtherProvider)
  );
}

function namesOtherProvider(address: string): boolean {
  try {
    return !builtInProviders.includes(parseProviderAddress(address).provider);
  } catch (error) {
    // An invalid address loads nothing, and is reported later.
    if (error instanceof ProviderError) return false;
    throw error;
  }
}

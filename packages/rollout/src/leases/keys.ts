import { type LeaseScope, serviceKey } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import { sha256Of } from '../manifest/manifest.js';

/**
 * Returns a resource's lease key. The name is hashed because it may exceed the maximum key length.
 */
export function resourceKey({ kind }: RolloutHost, resource: string): string {
  return `resource:${kind.plugin}:${sha256Of(resource).slice(0, 32)}`;
}

export function scopeOf(
  host: RolloutHost,
  resource: string,
  services: readonly string[],
): LeaseScope {
  return { keys: [resourceKey(host, resource), ...services.map(serviceKey)], services };
}

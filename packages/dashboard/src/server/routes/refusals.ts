import type { HttpHost } from '@tserf/agent/http';
import { within } from '@tserf/core/internal';
import { rolloutProtocol, rolloutTrait } from '@tserf/rollout/protocol';
import type { State } from '../../api/schemas.js';
import type { Call } from './route.js';

const requiredPermissions = {
  query: 'query',
  event: 'event',
  rollouts: 'plugin',
  log: 'monitor',
} as const;

/** A plugin that hangs must not delay the state. */
const pluginTimeoutMs = 200;

/**
 * Returns the actions that would be denied, with the reasons. This is advisory: each action is
 * checked again when it is requested.
 */
export async function refusalsOf({ host, client }: Call): Promise<State['refusals']> {
  const refused = Object.entries(requiredPermissions).filter(
    ([, action]) => !client.hasPermissionForAnyName(action),
  );
  const rollouts = await within(pluginTimeoutMs, rolloutRefusals(host), {});
  return {
    ...Object.fromEntries(refused.map(([what, action]) => [what, client.denial(action)])),
    ...rollouts,
  };
}

async function rolloutRefusals(host: HttpHost): Promise<State['refusals']> {
  const rules = host.handlers().flatMap(({ name: handler, plugin, traits }) => {
    if (plugin === undefined || !traits.includes(rolloutTrait)) return [];
    return host.call(rolloutProtocol(plugin).requests.signing, { resource: 'any' }, { handler });
  });
  const replies = (await Promise.allSettled(rules)).filter((each) => each.status === 'fulfilled');
  if (replies.length === 0) return { rollouts: 'This agent runs no rollout plugin' };
  return replies.every(({ value }) => value?.signatures === 'require')
    ? { rollouts: 'This requires a signed command from an operator' }
    : {};
}

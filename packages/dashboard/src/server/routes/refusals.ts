import type { HttpClient } from '@tserf/agent/http';
import type { State } from '../../api/schemas.js';

const requiredPermissions = {
  query: 'query',
  event: 'event',
  log: 'monitor',
} as const;

const remedy = 'run "tserf dashboard" for a link with your own permissions';

/**
 * Returns the actions that would be denied, with the reasons. This is advisory: each action is
 * checked again when it is requested.
 */
export function refusalsOf(client: HttpClient): State['refusals'] {
  const refused = Object.entries(requiredPermissions).filter(
    ([, action]) => !client.hasPermissionForAnyName(action),
  );
  return Object.fromEntries(
    refused.map(([what, action]) => [what, `${client.denial(action)} (${remedy})`]),
  );
}

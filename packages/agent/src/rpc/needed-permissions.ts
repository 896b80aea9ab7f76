import { bytes, type Fields, list, map, number, text } from '@tserf/client/protocol';
import { queryAction } from '../auth/actions.js';
import type { Action } from '../auth/permissions.js';
import { parseEventPattern } from '../node/events/event-pattern.js';
import type { Session } from './command-handlers.js';

/** Returns the permissions that a request needs. Commands not listed here need `all`. */
export function neededPermissions(
  command: string,
  request: Fields,
  { host, subscriptions, permissions }: Session,
): readonly Action[] {
  switch (command) {
    case 'handshake':
    case 'auth':
    case 'stop':
    case 'token':
      return [];
    case 'members':
    case 'members-filtered':
    case 'get-coordinate':
    case 'stats':
    case 'handlers':
      return ['read'];
    case 'monitor':
    case 'join':
    case 'leave':
    case 'force-leave':
    case 'reload':
      return [command];
    case 'install-key':
    case 'use-key':
    case 'remove-key':
    case 'list-keys':
      return ['keys'];
    case 'event':
      return [`event:${text(request['Name'])}`];
    case 'query': {
      const { Name, Payload, FilterTags, RelayFactor } = request;
      const options = { filterTags: map(FilterTags, text), relayFactor: number(RelayFactor) };
      return [queryAction(text(Name), bytes(Payload), options)];
    }
    case 'stream':
      return permissions.allows('monitor')
        ? []
        : text(request['Type']).split(',').map(streamAction);
    case 'respond': {
      const query = subscriptions.pendingQuery(number(request['ID']));
      return query === undefined ? [] : [`respond:${query.name}`];
    }
    case 'tags': {
      const { Tags, DeleteTags } = request;
      const names = [...Object.keys(map(Tags, text)), ...list(DeleteTags, text)];
      // An empty change also needs permission, because it is still sent to all members.
      return names.length === 0 ? ['tags'] : names.map((name) => `tags:${name}` as const);
    }
    case 'handler-request': {
      const { Handler, Plugin, Request } = request;
      return [
        host.actionFor({ handler: text(Handler), plugin: text(Plugin), name: text(Request) }),
      ];
    }
    default:
      return ['all'];
  }
}

/** Returns the permission for one filter element. `*` means whichever events the client may see. */
function streamAction(element: string): Action {
  const { event, name } = parseEventPattern(element) ?? {};
  if (event === 'query') return name ? `respond:${name}` : 'respond';
  return event === 'user' ? 'monitor' : 'read';
}

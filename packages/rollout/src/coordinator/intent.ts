import type { RolloutHost } from '../host/host.js';
import { hashOfJson } from '../protocol/hash.js';
import type { Change } from '../protocol/requests.js';
import { hasVersion, type RolloutSpec } from '../protocol/spec.js';

/**
 * What a command asks for, before or after it is signed. A rollback has no content before that,
 * because the content depends on the state when its turn comes.
 */
export type Intent = (Change & Pick<RolloutSpec, 'to'>) | RolloutSpec;

export function intentOf(change: Change): Intent {
  return { to: {}, ...change };
}

/** Returns a hash that identifies a change, so that a repeated command can be recognized. */
export function fingerprintOf({ kind }: RolloutHost, intent: Intent): string {
  return hashOfJson([
    kind.plugin,
    intent.resource,
    intent.type,
    starts(intent),
    ...requestOf(intent),
  ]);
}

function starts(intent: Intent): boolean {
  if (!hasVersion(intent)) return false;
  return 'atMs' in intent ? intent.startedMs === intent.atMs : intent.starts === true;
}

/** Only what the operator has asked for counts, not what the agent has filled in. */
function requestOf(intent: Intent): unknown[] {
  switch (intent.type) {
    case 'update':
      return [intent.to, intent.version, intent.content, intent.migrateOn, intent.ignoresCache];
    case 'rollback':
      return [
        'inheritsTargets' in intent && intent.inheritsTargets ? {} : intent.to,
        intent.version,
      ];
    case 'restart':
    case 'start':
      return [intent.to];
  }
}

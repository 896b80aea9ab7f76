import { defineRolloutKind } from '@tserf/rollout/protocol';
import { keysProtocol } from '../shared/secrets/claims.js';

/** The resource is the path of a file, of several files, or of a directory: see `Destination`. */
export const kind = defineRolloutKind({ plugin: 'config-push', command: 'push', noun: 'file' });

/** The signed action required to change `operators` and `revoked_keys`. */
export const adminAction = 'admin';

/** The calls that this plugin adds to the common rollout protocol to support secrets. */
export const protocol = keysProtocol(kind.plugin);

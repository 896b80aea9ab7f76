import type { KeyOperation } from '../input.js';

/** Queries with this prefix are handled internally by the node (protocol/serf §15). */
export const internalPrefix = '_serf_';

/**
 * Queries with this prefix are reserved for tserf applications, such as the agent. They aren't
 * emitted as events and only reach the responder registered for their name. Serf members
 * acknowledge them and log a warning.
 */
export const programPrefix = '_serf_tserf_';

/** Checks which members are reachable. Members only send an ack. */
export const pingQuery = '_serf_ping';

/** Asks members for the address that they have on record for a name that two nodes claim. */
export const conflictQuery = '_serf_conflict';

export const keyQueries: Readonly<Record<KeyOperation, string>> = {
  install: '_serf_install-key',
  use: '_serf_use-key',
  remove: '_serf_remove-key',
  list: '_serf_list-keys',
};

export const keyOperations: ReadonlyMap<string, KeyOperation> = new Map(
  Object.entries(keyQueries).map(([operation, name]) => [name, operation as KeyOperation]),
);

/** Maximum size of a response to an internal query. Serf's responses always fit in a packet. */
export const maxInternalResponseBytes = 65_507;

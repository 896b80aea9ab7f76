import type { KeyOperation } from '../input.js';

/** Queries whose name begins with this prefix are answered by the nodes themselves (protocol/serf §15). */
export const internalPrefix = '_serf_';

/**
 * Queries with this prefix are for the programs of the members, such as their agents. They are no events: only a responder for
 * their name sees them. A member of Serf acknowledges them and logs a warning.
 */
export const programPrefix = '_serf_tserf_';

/** Asks which members are there: the ack is the whole answer. */
export const pingQuery = '_serf_ping';

/** Asks for the address of a member whose name two nodes claim. */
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

/** Longer responses to internal queries are refused: Serf's fit into a packet. */
export const longestInternalResponseBytes = 65_507;

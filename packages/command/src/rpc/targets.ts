import { errorText, selectTargets } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';
import { type FlagTable, type Patterns, patterns } from '../definition/flags.js';
import { CommandError } from '../output/output.js';

/** `-to=KEY=PATTERN`, which selects members by tags and name. Pass its value to `findTargets`. */
export const toFlag = {
  to: patterns(
    'KEY=PATTERN',
    'Target only members whose tag KEY matches; name=PATTERN selects by name. The pattern is a regular expression that must match the whole value, such as "web|api". All patterns must match.',
  ),
} satisfies FlagTable;

/**
 * Returns the `names` of the live members that `-to` selects, and the `filters` for a Serf query
 * that targets them.
 *
 * @throws {CommandError} If a pattern is invalid, or no live member matches.
 */
export async function findTargets(client: RpcClient, to: Patterns) {
  return selectTargets(await client.members(), to).catch((error) => {
    throw new CommandError(errorText(error));
  });
}

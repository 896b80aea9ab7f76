import { errorText, selectTargets } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';
import { commonFlags, type Patterns, patterns } from '../definition/flags.js';
import { CommandError } from '../output/output.js';

/** `-to=KEY=PATTERN`, which selects members by tags and name. Pass its value to `findTargets`. */
export const toFlag = commonFlags({
  to: patterns(
    'KEY=PATTERN',
    'Target only members whose tag KEY matches PATTERN, a regular expression that must match the whole value, such as "web|api". Use name=PATTERN to select by name. If several patterns are given, all must match.',
  ),
});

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

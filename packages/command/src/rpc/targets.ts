import { errorText, selectReceivers } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';
import { type FlagTable, type Patterns, patterns } from '../definition/flags.js';
import { CommandError } from '../output/output.js';

/** Selects members, in all commands. Its value is the table that `memberSelector` takes. */
export const toFlag = {
  to: patterns(
    'KEY=PATTERN',
    'Only members whose tag KEY matches; name=PATTERN selects by name. The pattern is a regular expression for the whole value, such as "web|api". All must match.',
  ),
} satisfies FlagTable;

/** The names of the living members that `-to` selects, and the filters of a query to them. */
export async function findTargets(client: RpcClient, to: Patterns) {
  return selectReceivers(await client.members(), to).catch((error) => {
    throw new CommandError(errorText(error));
  });
}

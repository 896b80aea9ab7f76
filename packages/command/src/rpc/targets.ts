import type { MemberRecord } from '@tserf/client';
import { errorText, memberSelector, plural, selectTargets } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';
import { commonFlags, type Patterns, patterns } from '../definition/flags.js';
import type { Io } from '../output/io.js';
import { CommandError, printLine, showValue } from '../output/output.js';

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
  return targetsAmong(await client.members(), to);
}

function targetsAmong(members: readonly MemberRecord[], to: Patterns) {
  return selectTargets(members, to).catch((error) => {
    throw new CommandError(errorText(error));
  });
}

/** How many members a note names. */
const namedLimit = 5;

/**
 * Like {@link findTargets}, for a command that needs a tserf agent. Members that are known to have
 * none are left out, which it says on stderr. `down` has the selected agents that have failed.
 *
 * @throws {CommandError} If a pattern is invalid, or no live agent matches.
 */
export async function findAgents(client: RpcClient, to: Patterns, io: Io) {
  const members = await client.members();
  const { names: live, filters } = await targetsAmong(members, to);
  const selected = members.filter(await memberSelector(to));
  const others = new Set(selected.flatMap(({ name, hasNoAgent }) => (hasNoAgent ? name : [])));
  const names = live.filter((name) => !others.has(name));
  const leftOut = live.filter((name) => others.has(name)).sort();
  const list = leftOut.slice(0, namedLimit).join(', ') + (leftOut.length > namedLimit ? ', …' : '');
  if (names.length === 0) throw new CommandError(`no selected member has a tserf agent: ${list}`);
  if (leftOut.length > 0)
    printLine(
      io.stderr,
      `Leaving out ${plural(leftOut.length, 'member')} without a tserf agent: ${showValue(list)}`,
    );
  const down = selected.filter(({ name, status }) => status === 'failed' && !others.has(name));
  return { names, down: down.map(({ name }) => name), leftOut, filters };
}

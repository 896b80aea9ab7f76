// What to do about the failures of the commands that deploys and pushes run.

import type { CommandOptions } from '@tserf/agent/plugin';

export type CommandRemedy = NonNullable<CommandOptions['remedy']>;

/** What sudo and systemctl print for the agent's user. */
const lacksPrivileges =
  /"no new privileges" flag|Interactive authentication required|^Failed to \w+ \S+: Access denied/m;

/** For a command whose time limit is `command_timeout`. */
export const timeoutRemedy: CommandRemedy = ({ hasTimedOut }) =>
  hasTimedOut ? "if it needs longer, raise 'command_timeout'" : undefined;

/** For a hook, which runs as the agent's user. */
export const hookRemedy: CommandRemedy = (failure) =>
  timeoutRemedy(failure) ??
  (lacksPrivileges.test(failure.output)
    ? 'a hook has no privileges, so use "tserf unit" to reload or restart a service'
    : undefined);

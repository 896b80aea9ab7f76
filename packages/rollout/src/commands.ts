/** The entry point `@tserf/rollout/commands`: the command line of a rollout kind. */

export { defineRolloutCommand } from './commands/define-command.js';
export type {
  RolloutCommandDefinition,
  Update,
  UpdateContext,
  UpdateSession,
} from './commands/definition.js';

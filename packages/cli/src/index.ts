export type {
  Command,
  CommandContext,
  CommandDefinition,
  CommandEntry,
  CommandGroupDefinition,
  Io,
  TextSink,
} from '@tserf/command';
export {
  bool,
  defineCommand,
  defineCommandGroup,
  duration,
  type FlagTable,
  integer,
  list,
  text,
} from '@tserf/command';
export { commands } from './main/commands.js';
export { type MainOptions, main } from './main/main.js';

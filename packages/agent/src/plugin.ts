/** The entry point `@tserf/agent/plugin`: what plugins need. The main entry point would load a second copy of the whole agent for them. */

export { duration } from './config/duration-schema.js';
export { createFolder } from './create-folder.js';
export { diskUsage, fromDisk, removeFolder } from './disk.js';
export {
  defineHandler,
  type EventContext,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerFunctions,
  type HandlerLog,
  HandlerRequest,
} from './plugins/define-handler.js';
export { reasonOf } from './plugins/reason-of.js';
export { CommandError, type CommandOptions, runCommand } from './processes/run-command.js';
export { type JobOptions, runJob } from './processes/run-job.js';
export type { RolloutReport } from './view/rollout-report.js';

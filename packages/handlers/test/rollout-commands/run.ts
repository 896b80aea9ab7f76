import { type InvokeOptions, invokeCommand } from '@tserf/command/testing';
import { command as history } from '@tserf/rollout/history';
import { command as push } from '../../src/config-push/commands/index.js';
import { command as deploy } from '../../src/deploy/commands/index.js';

/** Runs a command line that starts with `deploy`, `push` or `history`. */
export function run([name, ...args]: readonly string[], options: InvokeOptions) {
  const command = name === 'deploy' ? deploy : name === 'push' ? push : history;
  return invokeCommand(command, args, options);
}

import type { Program } from '../system/processes/program.js';
import { shellProgram } from '../system/processes/run-process.js';
import { windowsProgram } from '../system/processes/windows.js';

/**
 * @param script A shell command, or an executable and its arguments.
 * @throws {CmdSyntaxError} On Windows, if cmd.exe would alter the command.
 */
export function programOf(script: string | readonly string[]): Program {
  if (typeof script === 'string') return shellProgram(script);
  if (process.platform === 'win32') return windowsProgram(script);
  const [file = '', ...args] = script;
  return { file, args };
}

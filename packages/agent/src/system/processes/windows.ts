import { type ChildProcess, execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { win32 } from 'node:path';
import { shellPath } from '@tserf/core/internal';
import type { Program } from './program.js';

/** Thrown for a command that cmd.exe would not run as written. */
export class CmdSyntaxError extends Error {
  override readonly name = 'CmdSyntaxError';
}

const taskkillLimitMs = 10_000;

/**
 * Runs a command line in cmd.exe.
 *
 * @throws {CmdSyntaxError} If it has several lines. cmd.exe would run the first one and report
 *   success.
 */
export function cmdProgram(script: string, dir?: string): Program {
  const line = script.trim();
  if (/[\r\n]/.test(line))
    throw new CmdSyntaxError(
      'on Windows, a command must be a single line (join the lines with &&, or put them in a .cmd file)',
    );
  // /s removes exactly the outer quotes. /d and /v:off override the registry's AutoRun commands and
  // expansion of !NAME!.
  const args = ['/d', '/v:off', '/s', '/c', `"${line}"`];
  return { file: systemExecutable('cmd.exe'), args, isVerbatim: true, dir };
}

/**
 * Builds a program that runs an executable with its arguments unchanged. Batch files such as `npm`,
 * and built-in commands such as `dir`, are run through cmd.exe.
 *
 * @throws {CmdSyntaxError} If the command needs cmd.exe, and an argument contains a character that
 *   cannot be quoted for cmd.exe.
 */
export function windowsProgram(words: readonly string[], dir?: string): Program {
  const [file = '', ...args] = words;
  const executable = findExecutable(file, dir);
  if (executable !== undefined) return { file: executable, args, dir };
  if (words.some((word) => /["%\r\n]/.test(word)))
    throw new CmdSyntaxError(
      `'${file}' is not an .exe file, and cmd.exe cannot pass an argument that contains a quote, a percent sign or a line break`,
    );
  return cmdProgram([file.replaceAll('/', '\\'), ...args].map(shellPath).join(' '), dir);
}

/**
 * Kills a child process and its descendants. Windows has no process groups and no graceful
 * termination signal. Once the child has exited, its descendants cannot be found, and its process
 * ID may have been reused.
 */
export async function killTree(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const args = ['/pid', String(child.pid), '/t', '/f'];
  const options = { windowsHide: true, timeout: taskkillLimitMs };
  await new Promise((resolve) =>
    execFile(systemExecutable('taskkill.exe'), args, options, resolve),
  );
  // Fallback in case taskkill failed.
  child.kill();
}

/**
 * Returns the full path, because Windows would search the working directory first for a bare name.
 */
function systemExecutable(name: string): string {
  return win32.join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', name);
}

function findExecutable(file: string, workingDir = '.'): string | undefined {
  const names = /\.(exe|com)$/i.test(file) ? [file] : [`${file}.com`, `${file}.exe`];
  const searchPath = (process.env['PATH'] ?? '').replaceAll('"', '').split(';').filter(Boolean);
  const dirs = /[\\/]/.test(file) ? [workingDir] : searchPath;
  return dirs.flatMap((dir) => names.map((name) => win32.resolve(dir, name))).find(existsSync);
}

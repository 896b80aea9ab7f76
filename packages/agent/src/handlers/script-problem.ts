import { constants, existsSync } from 'node:fs';
import { access, open } from 'node:fs/promises';
import { win32 } from 'node:path';
import { isMarkedScript, systemErrorText } from '@tserf/core/internal';
import { withDiskTimeout } from '../system/disk.js';
import { leadingPathOf } from '../system/processes/program.js';
import { CmdSyntaxError } from '../system/processes/windows.js';
import { programOf } from './script-program.js';

/**
 * Explains why a script file cannot be run. The shell reports only `not found`, whether the cause
 * is the wrong working directory, a missing interpreter or CRLF line endings. Resolves to undefined
 * if there is no problem or the command does not start with a path.
 *
 * @param checksRelative Pass false if the agent's working directory may differ from this process's.
 */
export async function scriptProblem(
  script: string | readonly string[],
  checksRelative = true,
): Promise<string | undefined> {
  if (process.platform === 'win32') return windowsProblem(script, checksRelative);
  const file = typeof script === 'string' ? leadingPathOf(script) : script[0];
  if (!file?.includes('/') || !(checksRelative || file.startsWith('/'))) return undefined;
  try {
    await withDiskTimeout(file, () => access(file));
  } catch (error) {
    const where = file.startsWith('/')
      ? ''
      : ` (the agent's working directory is ${process.cwd()})`;
    return `${file}: ${systemErrorText(error)}${where}`;
  }
  try {
    await access(file, constants.X_OK);
  } catch {
    return `${file}: not executable (chmod +x ${file})`;
  }
  return interpreterProblem(file);
}

/** The first word of a line for cmd.exe, with or without quotes. */
const leadingWord = /^\s*(?:"([^"%]+)"|([^\s"%&|<>()^@,;=]+))(?=\s|$)/;

function windowsProblem(script: string | readonly string[], checksRelative: boolean) {
  try {
    programOf(script);
  } catch (error) {
    if (!(error instanceof CmdSyntaxError)) throw error;
    return `this script: ${error.message}`;
  }
  const [, quoted, plain] = typeof script === 'string' ? (leadingWord.exec(script) ?? []) : [];
  const file = typeof script === 'string' ? (quoted ?? plain ?? '') : (script[0] ?? '');
  if (file.endsWith('.sh'))
    return `${file}: Windows cannot run shell scripts directly (write: bash ${file})`;
  if (plain !== undefined && /^\.\.?\//.test(plain))
    return `${file}: cmd.exe needs backslashes (write: ${file.replaceAll('/', '\\')})`;
  const isAbsolute = win32.isAbsolute(file);
  if (!isAbsolute && !(checksRelative && file.includes('\\'))) return undefined;
  const extensions = ['', ...(process.env['PATHEXT'] ?? '').split(';')];
  if (extensions.some((extension) => existsSync(file + extension))) return undefined;
  const hint = isAbsolute
    ? 'quote the path if it contains spaces'
    : `the agent's working directory is ${process.cwd()}`;
  return `${file}: no such file or directory (${hint})`;
}

/** Long enough for a `#!` line. */
const firstBytes = 256;

async function interpreterProblem(file: string): Promise<string | undefined> {
  const start = await readStart(file).catch(() => '');
  if (isMarkedScript(start))
    return `${file}: has a byte order mark before "#!", so its interpreter is not used (save it as UTF-8 without a BOM)`;
  const [line, interpreter] = /^#!\s*(\S+).*/.exec(start) ?? [];
  if (line === undefined || interpreter === undefined) return undefined;
  if (start.charAt(line.length) === '\r') {
    return `${file}: has Windows line endings, so its interpreter cannot be found (fix with: perl -pi -e 's/\\r$//' ${file})`;
  }
  return access(interpreter, constants.X_OK).then(
    () => undefined,
    () => `${file}: interpreter ${interpreter} is not installed`,
  );
}

async function readStart(file: string): Promise<string> {
  const handle = await open(file);
  try {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(firstBytes), 0, firstBytes);
    return buffer.toString('latin1', 0, bytesRead);
  } finally {
    await handle.close();
  }
}

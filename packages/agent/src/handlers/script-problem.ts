import { constants } from 'node:fs';
import { access, open } from 'node:fs/promises';
import { systemErrorText } from '@tserf/core/internal';
import { fromDisk } from '../system/disk.js';

/** A command that begins with a path, without quotes or other signs that only a shell understands. */
const leadingPath = /^\s*([\w.@+-]*\/[\w./@+-]*)(?=\s|$)/;

/**
 * Explains why a script file cannot be started. The shell only says `not found` when the directory, the interpreter or the line
 * ends are wrong. Resolves to undefined when nothing is wrong, or when the command does not begin with a path.
 */
export async function scriptProblem(
  script: string | readonly string[],
): Promise<string | undefined> {
  const file = typeof script === 'string' ? leadingPath.exec(script)?.[1] : script[0];
  if (!file?.includes('/')) return undefined;
  try {
    await fromDisk(file, () => access(file));
  } catch (error) {
    const where = file.startsWith('/') ? '' : ` (the agent runs in ${process.cwd()})`;
    return `${file}: ${systemErrorText(error)}${where}`;
  }
  try {
    await access(file, constants.X_OK);
  } catch {
    return `${file}: not executable (chmod +x ${file})`;
  }
  return interpreterProblem(file);
}

/** Long enough for a `#!` line. */
const firstBytes = 256;

async function interpreterProblem(file: string): Promise<string | undefined> {
  const start = await readStart(file).catch(() => '');
  const [line, interpreter] = /^#!\s*(\S+).*/.exec(start) ?? [];
  if (line === undefined || interpreter === undefined) return undefined;
  if (start.charAt(line.length) === '\r') {
    return `${file}: Windows line endings, so its interpreter is not found (perl -pi -e 's/\\r$//' ${file})`;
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

import { createReadStream } from 'node:fs';
import {
  decodeText,
  readAtMost,
  systemErrorText,
  type TextCheck,
  TextError,
} from '@tserf/agent/experimental';
import { CommandError, type Io, printLine } from '@tserf/command';
import { listNames, totalLimitBytes, valueProblem } from '../../secrets/names.js';
import { parseEnvFile } from './env-file.js';

/** Keeps an endless pipe from exhausting memory. */
const inputLimitBytes = 2 * totalLimitBytes;

/** The values of secrets, by name. */
export type Values = ReadonlyMap<string, Uint8Array>;

/**
 * Reads an env file, or standard input for `-`. With `names`, the other variables are ignored.
 *
 * @throws {CommandError}
 */
export async function readEnvFile(file: string, names: readonly string[], io: Io): Promise<Values> {
  const source = file === '-' ? 'standard input' : file;
  const stream = file === '-' ? io.input : createReadStream(file);
  const all = parseEnvFile(await readText(stream, source, 'by-parser'), source, names);
  if (all.size === 0 && names.length === 0)
    throw new CommandError(`${source} does not set any variables`);
  const values = new Map<string, Uint8Array>();
  for (const name of names.length > 0 ? names : all.keys()) {
    const value = all.get(name);
    if (value === undefined) throw new CommandError(`${source} does not set ${name}`);
    values.set(name, checkValue(name, Buffer.from(value)));
  }
  const empty = [...all.keys()].filter((name) => all.get(name) === '');
  if (empty.length > 0)
    printLine(io.stderr, `Warning: ${source} sets ${listNames(empty)} to an empty value`);
  return values;
}

/**
 * Prompts for each value without echoing it. Without a terminal, reads the single value from
 * standard input.
 *
 * @throws {CommandError}
 */
export async function askForValues(names: readonly string[], io: Io): Promise<Values> {
  const values = new Map<string, Uint8Array>();
  for (const name of names) {
    const value = io.onKey ? await prompt(name, io.onKey, io) : await readInput(io);
    // Reject an empty value. In a script, it usually means that a shell variable was not set.
    if (value.length === 0) throw new CommandError(`the value of ${name} is empty`);
    values.set(name, checkValue(name, value));
  }
  return values;
}

function checkValue(name: string, value: Uint8Array): Uint8Array {
  const problem = valueProblem(name, value);
  if (problem !== undefined) throw new CommandError(problem);
  return value;
}

/**
 * Reads a value from standard input, and strips the trailing newline that `echo` and editors add.
 */
async function readInput({ input }: Io): Promise<Uint8Array> {
  return Buffer.from((await readText(input, 'standard input', 'all')).replace(/\r?\n$/, ''));
}

async function prompt(name: string, onKey: NonNullable<Io['onKey']>, io: Io): Promise<Uint8Array> {
  const keys: string[] = [];
  const isEnd = (key: string) => ['\r', '\n', '\x03', '\x04'].includes(key);
  let stop = () => {};
  const ended = new Promise<void>((resolve) => {
    stop = onKey((key) => {
      keys.push(key);
      if (isEnd(key)) resolve();
    });
  });
  // Prompt only after echo has been turned off.
  io.stderr.write(`Value of ${name} (hidden): `);
  await ended;
  stop();
  io.stderr.write('\n');

  const end = keys.findIndex(isEnd);
  if (keys[end] === '\x03') throw new CommandError('nothing was changed');
  if (!keys.slice(end).every(isEnd))
    throw new CommandError(
      'the value spans multiple lines: to set it, redirect standard input from a file',
    );
  let typed: string[] = [];
  for (const key of keys.slice(0, end)) {
    if (key === '\x7f' || key === '\b') typed.pop();
    else if (key === '\x15') typed = [];
    else if (!key.startsWith('\x1b')) typed.push(key);
  }
  return Buffer.from(typed.join(''));
}

async function readText(stream: AsyncIterable<Uint8Array>, source: string, check: TextCheck) {
  try {
    const bytes = await readAtMost(stream, inputLimitBytes);
    if (bytes !== undefined) return decodeText(bytes, check);
  } catch (error) {
    const advice = error instanceof TextError ? '; binary data needs base64' : '';
    throw new CommandError(`cannot read ${source}: ${systemErrorText(error)}${advice}`);
  }
  throw new CommandError(`${source} is too large to be used for secrets`);
}

import { randomBytes } from 'node:crypto';
import { constants, openSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { abortable, unlessMissing } from '@tserf/agent/experimental';
import { runCommand, shellWord, TserfError } from '@tserf/agent/plugin';
import { type AppConsole, forwardOutput } from '../app/console.js';
import { readProgram, withArguments } from '../app/shell-program.js';
import type { AppUnits } from './units.js';

const program = readProgram('console.sh');

/** Starts the names of slots, and of their pipes. */
const prefix = 'console-';

/** `console.sh` describes them. */
const pipeNames = ['stdin', 'stdout', 'stderr', 'status', 'control', 'size'] as const;

type Pipes = Readonly<Record<(typeof pipeNames)[number], Socket>>;

interface ConsoleRelease {
  readonly version: string;
  /** Builds the script that runs a shell command in the release, with its environment. */
  scriptFor(command: string): string;
}

/**
 * Runs a command in a unit of its own, and resolves to its exit status. Its streams are named
 * pipes in the control directory, which the app cannot replace and root never opens.
 */
export async function runConsoleUnit(
  units: Pick<AppUnits, 'controlDir' | 'run'>,
  { version, scriptFor }: ConsoleRelease,
  io: AppConsole,
): Promise<number> {
  const { signal } = io;
  const slot = { kind: 'task', name: `${prefix}${randomBytes(6).toString('hex')}` } as const;
  const base = join(units.controlDir, slot.name);
  const script = scriptFor(
    withArguments(program, [base, io.terminal ? 'terminal' : 'pipes', shellLineOf(io)]),
  );
  return withPipes(base, signal, async (pipes) => {
    const unit = units.run(script, {
      name: 'the command',
      slot,
      version,
      signal,
      usesReserve: true,
    });
    const stopped = unit.then(() => {
      throw new TserfError('FAILED', 'the command was stopped on the node');
    });
    await Promise.race([nextMessage(pipes.status), stopped]);
    // Both sides have opened the pipes, so nobody else needs to find them.
    await deletePipes(base);
    io.terminal?.watchSize(({ rows, columns }) => {
      if (!pipes.size.writableNeedDrain) pipes.size.write(`${rows} ${columns}\n`);
    });
    io.stdin.pipe(pipes.stdin, { end: io.terminal === undefined });
    const exited = Promise.race([nextMessage(pipes.status), stopped]);
    pipes.control.write('start\n');

    // Even after a failure, deliver the last output, and wait until all processes are gone.
    const output = forwardOutput(pipes, io.write);
    const delivered = Promise.race([output, abortable(signal, () => output)]);
    await Promise.allSettled([exited.then(() => pipes.control.destroy()), unit, delivered]);
    await delivered;
    return exitStatusOf(await exited);
  });
}

/** Stops all commands of `tserf run`, and deletes their scripts and pipes. */
export async function discardConsoleUnits(units: AppUnits): Promise<void> {
  for (const slot of await units.slots(['task']))
    if (slot.name.startsWith(prefix)) await units.cancel(slot);
  for (const name of (await unlessMissing(readdir(units.controlDir))) ?? [])
    if (name.startsWith(prefix)) await rm(join(units.controlDir, name));
}

function shellLineOf({ command, terminal }: AppConsole): string {
  const executable = shellWord(command[0]);
  return [
    ...(terminal ? [`export TERM=${shellWord(terminal.type)}`] : []),
    `[ -e ${executable} ] || command -v -- ${executable} >/dev/null ||`,
    `  { printf '%s: command not found\\n' ${executable} >&2; exit 127; }`,
    `exec ${command.map(shellWord).join(' ')}`,
  ].join('\n');
}

async function withPipes<T>(
  base: string,
  signal: AbortSignal,
  use: (pipes: Pipes) => Promise<T>,
): Promise<T> {
  const opened: Socket[] = [];
  const open = (name: keyof Pipes, direction: 'read' | 'write') => {
    const readable = direction === 'read';
    // With these flags, Linux opens a pipe without waiting for its other end.
    const flags = (readable ? constants.O_RDONLY : constants.O_RDWR) | constants.O_NONBLOCK;
    const socket = new Socket({
      fd: openSync(`${base}.${name}`, flags),
      readable,
      writable: !readable,
    });
    // A pipe cannot be shut down like a socket, so ending it fails, and closes it.
    socket.on('error', () => socket.destroy());
    opened.push(socket);
    return socket;
  };
  // The pipes inherit the app's group. Unlike a directory for them, they fit on a full disk.
  const create = `mkfifo -m 660 ${pipeNames.map((name) => `{}.${name}`).join(' ')}`;
  try {
    await runCommand(create, { name: 'creating pipes', file: base, signal, timeoutMs: 30_000 });
    return await use({
      stdin: open('stdin', 'write'),
      stdout: open('stdout', 'read'),
      stderr: open('stderr', 'read'),
      status: open('status', 'read'),
      control: open('control', 'write'),
      size: open('size', 'write'),
    });
  } finally {
    for (const socket of opened) socket.destroy();
    await deletePipes(base);
  }
}

async function deletePipes(base: string): Promise<void> {
  for (const name of pipeNames) await rm(`${base}.${name}`, { force: true });
}

/** Each message is one short write, and the script sends the second only after our reply. */
function nextMessage(pipe: Socket): Promise<string> {
  return new Promise((resolve) => pipe.once('data', (chunk) => resolve(String(chunk))));
}

function exitStatusOf(message: string): number {
  if (/^\d{1,3}\n$/.test(message)) return Math.min(Number(message), 255);
  throw new TserfError('FAILED', "the command's exit status is unknown");
}

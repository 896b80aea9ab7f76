import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Command, CommandContext } from '@tserf/command';
import { commonFlags, type FlagTable, formatFlag, text } from '@tserf/command';
import type { CommandEnvironment, SharedFlagsDefinition } from '@tserf/command/experimental';
import { defineCommandWithSharedFlags } from '@tserf/command/experimental';
import { runOperation } from '@tserf/command/operations';
import { OperationError, within } from '@tserf/core/internal';
import { connectEngine, type Engine } from '../../engine/engine.js';
import { listCreated } from '../../inventory/find.js';

/** Flags shared by all commands that talk to a Docker Engine. */
export const engineFlags = commonFlags({
  host: text(
    'URL',
    'The Docker Engine, such as ssh://ada@build-1. Default: the one that docker uses.',
  ),
  ...formatFlag,
});

/** This timeout is short, because a user who interrupts a command twice doesn't want to wait. */
const listTimeoutMs = 2_000;

/** The context passed to a command that talks to an engine. */
export interface EngineSession {
  readonly engine: Engine;
  /** Aborted by SIGINT and SIGTERM. */
  readonly signal: AbortSignal;
  /** The value of the `tserf.run` label on everything that the command creates. */
  readonly runId: string;
}

interface EngineDefinition<T extends FlagTable>
  extends SharedFlagsDefinition<T, typeof engineFlags, EngineSession> {
  /** Marks a read-only command, which exits immediately when interrupted. */
  readonly isReadOnly?: boolean;
}

/**
 * Defines a command that talks to a Docker Engine. See `runOperation` for signal and error
 * handling.
 */
export function defineEngineCommand<const T extends FlagTable>(
  definition: EngineDefinition<T>,
): Command {
  return defineCommandWithSharedFlags(definition, engineFlags, (context) => {
    const runId = randomUUID();
    let created = async (): Promise<readonly string[]> => [];
    const leftovers = async () => {
      const names = await within(listTimeoutMs, created(), []).catch(() => []);
      if (names.length === 0) return '"docker ps -a" shows the remaining containers.';
      return `these resources remain: ${names.join(', ')}`;
    };
    const ended = new AbortController();
    // Each connection adds a listener.
    setMaxListeners(0, ended.signal);
    return runOperation(context, leftovers, async (signal) => {
      const engine = await untilInterrupted(connect(context, ended.signal), signal);
      created = () => listCreated(engine, runId);
      const running = definition.run(context, { engine, signal, runId });
      return definition.isReadOnly ? untilInterrupted(running, signal) : running;
    }).finally(() => ended.abort());
  });
}

function untilInterrupted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const interrupted = new Promise<never>((_, reject) => {
    signal.addEventListener('abort', () => reject(new OperationError('ABORTED', 'interrupted')));
  });
  return Promise.race([work, interrupted]);
}

/** Connects to the engine selected by the flags or the environment. */
export function connect(
  { flags, io }: CommandContext<typeof engineFlags>,
  signal?: AbortSignal,
): Promise<Engine> {
  return connectEngine({ host: flags.host, env: io.env, signal });
}

/** The directory of the running `tserf` package, from which the image for containers is built. */
export function requireCliDir({ cliDir }: CommandEnvironment): string {
  if (cliDir !== undefined) return cliDir;
  throw new OperationError('INVALID', 'only the tserf command line can build an image of itself');
}

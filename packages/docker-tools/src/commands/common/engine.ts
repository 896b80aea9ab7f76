import { randomUUID } from 'node:crypto';
import type { Command, CommandContext } from '@tserf/command';
import { commonFlags, type FlagTable, formatFlag, text } from '@tserf/command';
import type { CommandEnvironment, SharedFlagsDefinition } from '@tserf/command/experimental';
import { defineCommandWithSharedFlags } from '@tserf/command/experimental';
import { runOperation } from '@tserf/command/operations';
import { OperationError, within } from '@tserf/core/internal';

/** Flags shared by all commands that talk to a Docker Engine. */
export const engineFlags = commonFlags({
  host: text(
    'URL',
    'The Docker Engine, such as tcp://10.0.0.5:2376. Default: $DOCKER_HOST, or the local engine.',
  ),
  ...formatFlag,
});

type Tools = typeof import('../../index.js');
type Engine = Awaited<ReturnType<Tools['connectEngine']>>;

/** This timeout is short, because a user who interrupts a command twice doesn't want to wait. */
const listTimeoutMs = 2_000;

/** The context passed to a command that talks to an engine. */
export interface EngineSession {
  readonly tools: Tools;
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
    let listCreated = async (): Promise<readonly string[]> => [];
    const leftovers = async () => {
      const created = await within(listTimeoutMs, listCreated(), []).catch(() => []);
      if (created.length === 0) return '"docker ps -a" shows the remaining containers.';
      return `these resources remain: ${created.join(', ')}`;
    };
    return runOperation(context, leftovers, async (signal) => {
      const tools = await loadDockerTools();
      const engine = await untilInterrupted(connect(tools, context), signal);
      listCreated = () => tools.listCreated(engine, runId);
      const running = definition.run(context, { tools, engine, signal, runId });
      return definition.isReadOnly ? untilInterrupted(running, signal) : running;
    });
  });
}

/** Loads the library lazily, because help and completion don't need it. */
export function loadDockerTools(): Promise<Tools> {
  return import('../../index.js');
}

function untilInterrupted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const interrupted = new Promise<never>((_, reject) => {
    signal.addEventListener('abort', () => reject(new OperationError('ABORTED', 'interrupted')));
  });
  return Promise.race([work, interrupted]);
}

/** Connects to the engine selected by the flags or the environment. */
export function connect(
  tools: Tools,
  { flags: { host }, io }: CommandContext<typeof engineFlags>,
): Promise<Engine> {
  return tools.connectEngine({
    ...tools.engineIn(io.env),
    ...(host === undefined ? {} : { host }),
  });
}

/** The directory of the running `tserf` package, from which the image for containers is built. */
export function requireCliDir({ cliDir }: CommandEnvironment): string {
  if (cliDir !== undefined) return cliDir;
  throw new OperationError('INVALID', 'only the tserf command line can build an image of itself');
}

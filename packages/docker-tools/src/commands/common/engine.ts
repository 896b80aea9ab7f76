import { randomUUID } from 'node:crypto';
import type {
  Command,
  CommandContext,
  CommandEnvironment,
  SharedFlagsDefinition,
} from '@tserf/command';
import { defineCommandWithSharedFlags, type FlagTable, formatFlag, text } from '@tserf/command';
import { runOperation } from '@tserf/command/operations';
import { OperationError, within } from '@tserf/core/internal';

/** The flags of every command that talks to a Docker Engine. */
export const engineFlags = {
  host: text(
    'URL',
    'The Docker Engine, such as tcp://10.0.0.5:2376. Default: $DOCKER_HOST, else the one on this machine.',
  ),
  ...formatFlag,
} satisfies FlagTable;

type Tools = typeof import('../../index.js');
type Engine = Awaited<ReturnType<Tools['connectEngine']>>;

/** A person who interrupts a command twice does not want to wait. */
const listWithinMs = 2_000;

/** What a command with an engine works with. */
export interface EngineSession {
  readonly tools: Tools;
  readonly engine: Engine;
  /** Aborted by SIGINT and SIGTERM. */
  readonly signal: AbortSignal;
  /** For the label `tserf.run` of everything that the command makes. */
  readonly runId: string;
}

interface EngineDefinition<T extends FlagTable>
  extends SharedFlagsDefinition<T, typeof engineFlags, EngineSession> {
  /** An interruption ends such a command at once. */
  readonly changesNothing?: boolean;
}

/** Makes a command that talks to a Docker Engine. It runs as `runOperation` says. */
export function defineEngineCommand<const T extends FlagTable>(
  definition: EngineDefinition<T>,
): Command {
  return defineCommandWithSharedFlags(definition, engineFlags, (context) => {
    const runId = randomUUID();
    let listMade = async (): Promise<readonly string[]> => [];
    const leftovers = async () => {
      const made = await within(listWithinMs, listMade(), []).catch(() => []);
      if (made.length === 0) return '"docker ps -a" shows what is left.';
      return `these are left: ${made.join(', ')}`;
    };
    return runOperation(context, leftovers, async (signal) => {
      const tools = await loadDockerTools();
      const engine = await untilInterrupted(connect(tools, context), signal);
      listMade = () => tools.listMade(engine, runId);
      const running = definition.run(context, { tools, engine, signal, runId });
      return definition.changesNothing ? untilInterrupted(running, signal) : running;
    });
  });
}

/** Loads the library when a command runs. Help and completion do not need it. */
export function loadDockerTools(): Promise<Tools> {
  return import('../../index.js');
}

function untilInterrupted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const interrupted = new Promise<never>((_, reject) => {
    signal.addEventListener('abort', () => reject(new OperationError('ABORTED', 'interrupted')));
  });
  return Promise.race([work, interrupted]);
}

/** Connects to the engine that the flags or the environment name. */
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

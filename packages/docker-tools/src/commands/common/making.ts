import type { CommandContext, Io, JsonValue, Result } from '@tserf/command';
import { bool, duration, type FlagTable, printLine, showValue } from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import type { Step } from '@tserf/core/internal';
import type { PlannedStep, UpOptions } from '../../index.js';
import type { EngineSession } from './engine.js';
import { readGivenFile } from './given-file.js';

/** The flag of commands that change something. */
export const dryRunFlag = {
  'dry-run': bool(
    'Change nothing, but check whether it would work, and say what would change.',
    false,
  ),
} satisfies FlagTable;

/** The flags of commands that create the containers of a cluster, or some of them. */
export const makingFlags = {
  timeout: duration(
    'DURATION',
    'How long the agents may take to find each other. Default: 1m.',
    60_000,
  ),
  keep: bool('After a failure, keep the containers, to look at them or to continue.', false),
  ...progressFlag,
  ...dryRunFlag,
} satisfies FlagTable;

interface Making extends UpOptions {
  /** All steps so far. */
  readonly steps: readonly Step[];
}

export function makingOptions(
  { flags, io }: Pick<CommandContext<typeof makingFlags>, 'flags' | 'io'>,
  { signal, runId }: EngineSession,
): Making {
  const steps: Step[] = [];
  const print = stepPrinter(io, flags.progress);
  const isShown = ['auto', 'plain'].includes(flags.progress);
  return {
    signal,
    runId,
    onOutput: isShown ? (bytes) => io.stderr.write(bytes) : undefined,
    timeoutMs: flags.timeout,
    keepsOnFailure: flags.keep,
    steps,
    onStep(step) {
      if (step.tookMs !== undefined) steps.push(step);
      print(step);
    },
  };
}

/** Says so if the cluster was complete already. */
export function noteUnchanged({ stderr }: Io, name: string, { steps }: Making): void {
  if (steps.every((step) => step.name === 'join')) printLine(stderr, `${name} is unchanged.`);
}

/** Updates a `setup.db` about a cluster in the working directory, if there is one. */
export async function refreshSetup(
  { tools, engine }: EngineSession,
  cluster: string,
  { stderr }: Io,
): Promise<void> {
  const path = await tools.refreshSetup(engine, cluster, { dir: '.' });
  if (path !== undefined) printLine(stderr, `Updated ${path}.`);
}

/** The result of a dry run: the steps that the command would take. */
export function planResult(steps: readonly PlannedStep[]): Result {
  const lines = steps.map(({ name, subject, summary = '' }) =>
    showValue(`${name} ${subject} ${summary}`.trimEnd()),
  );
  const json = steps.map(({ name, subject, parameters = null }) => ({
    name,
    subject,
    parameters: parameters as JsonValue,
  }));
  return { text: lines.join('\n'), json };
}

/** Reads the encryption keys in a file, the primary first. Without a file, there are none. */
export async function readKeyFile(
  { tools }: EngineSession,
  path: string | undefined,
): Promise<readonly Uint8Array[]> {
  if (path === undefined) return [];
  return tools.parseKeys(await readGivenFile(path, 'the keys'));
}

import type { CommandContext, Io, JsonValue, Result } from '@tserf/command';
import { bool, duration, type FlagTable, printLine, showValue } from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import type { Step } from '@tserf/core/internal';
import { parseKeys } from '../../cluster/keys.js';
import type { PlannedStep } from '../../cluster/preview.js';
import { secretsDir, secretsOption } from '../../cluster/secrets.js';
import type { UpOptions } from '../../cluster/up.js';
import type { Cluster } from '../../inventory/find.js';
import type { ClusterSettings } from '../../inventory/settings.js';
import { refreshSetup } from '../../setup/write-setup.js';
import type { EngineSession } from './engine.js';
import { readGivenFile } from './given-file.js';

/** A flag for commands that make changes. */
export const dryRunFlag = {
  'dry-run': bool(
    'Validate the command and show the planned steps without changing anything.',
    false,
  ),
} satisfies FlagTable;

/** Flags for commands that create containers. */
export const creationFlags = {
  timeout: duration(
    'DURATION',
    'How long to wait for the agents to find each other. Default: 1m.',
    60_000,
  ),
  keep: bool('Keep the containers after a failure, to inspect them or resume later.', false),
  ...progressFlag,
  ...dryRunFlag,
} satisfies FlagTable;

interface CreationOptions extends UpOptions {
  /** The steps completed so far. */
  readonly steps: readonly Step[];
}

export function creationOptions(
  { flags, io }: Pick<CommandContext<typeof creationFlags>, 'flags' | 'io'>,
  { signal, runId }: EngineSession,
): CreationOptions {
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

/** Prints a note if the cluster needed no changes. */
export function noteUnchanged({ stderr }: Io, name: string, { steps }: CreationOptions): void {
  if (steps.every((step) => step.name === 'join')) printLine(stderr, `${name} is unchanged.`);
}

/** Says how other containers can join, if the cluster has just got a key without being asked to. */
export function noteNewKey(
  { stderr }: Io,
  given: ClusterSettings,
  { settings, volume }: Cluster,
  { steps }: CreationOptions,
): void {
  if (given.isEncrypted || !settings?.isEncrypted) return;
  if (!steps.some((step) => step.name === 'volume')) return;
  printLine(
    stderr,
    `Gossip is encrypted, because the agents have handlers or operators. To add an agent, run its container with -v ${volume}:${secretsDir}:ro, and pass it ${secretsOption}.`,
  );
}

/** Says so if a cluster from an earlier version has just got nodes that may run handlers without a key. */
export function noteTrustedNetwork(
  { stderr }: Io,
  { name, settings, isNetworkTrusted }: Cluster,
  { steps }: CreationOptions,
): void {
  // An agent has handlers only from the files that its flags name.
  if (!isNetworkTrusted || !settings?.agentArgs?.length) return;
  if (!steps.some((step) => step.name === 'create')) return;
  printLine(
    stderr,
    `An earlier version has created ${name}, so its agents may run without a gossip key. To require one, run "tserf docker cluster up" with -recreate.`,
  );
}

/** Updates the cluster's `setup.db` in the working directory, if there is one. */
export async function updateSetupFile(
  { engine }: EngineSession,
  cluster: string,
  { stderr }: Io,
): Promise<void> {
  const path = await refreshSetup(engine, cluster, { dir: '.' });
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

/** Reads the encryption keys from a file, primary key first. Returns none if no path is given. */
export async function readKeyFile(path: string | undefined): Promise<readonly Uint8Array[]> {
  if (path === undefined) return [];
  return parseKeys(await readGivenFile(path, 'the keys'));
}

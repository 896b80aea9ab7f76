import { abortable, pause, reasonOf, shortList } from '@tserf/agent/experimental';
import {
  CommandError,
  defineAgentCommand,
  type Io,
  printLine,
  type Result,
  type RpcClient,
  showValue,
  signerFlags,
} from '@tserf/command';
import {
  countNodes,
  failureText,
  groupNodes,
  rpcTarget,
  type TextSink,
} from '@tserf/command/experimental';
import { askNodeStatuses, Submitter } from '@tserf/rollout/commands';
import type { StopOutcome } from '@tserf/rollout/protocol';
import { kind } from '../protocol.js';
import {
  orphanText,
  refuseDuringRollout,
  refuseUnlessStoppable,
  requireAppNodes,
} from './checks.js';

/** Most apps stop sooner, and their commands print no progress. */
const progressMs = 10_000;

export const stopCommand = defineAgentCommand({
  usage: 'deploy stop [options] app',
  description: [
    'Drains an app, and stops its processes and jobs on all nodes. Its releases, data and secrets are kept, "tserf run" still works, and no alert is raised. The app stays stopped, also after a reboot, until you run "tserf deploy start", or deploy it or roll it back with -start. Without that flag, those commands are refused.',
    "Exits with 0 once everything has ended on all of the app's nodes. A node that cannot be reached may run the app until it hears of the stop, and makes the exit code 1. The command is safe to rerun. It doesn't work for an app with 'dir'.",
  ],
  flags: signerFlags,
  examples: [['tserf deploy stop shop', 'Stop the app, for example to restore its database.']],
  failure: 'Error stopping',
  scope: 'cluster',
  async run(context, client) {
    const [app = ''] = context.args;
    const nodes = await requireAppNodes(client, app);
    await refuseUnlessStoppable(client, app, nodes);
    const submitter = await Submitter.open({ context, client, kind, resource: app });
    await refuseDuringRollout(client, app);
    await submitter.stop([
      ...nodes.configured.map((name) => ({ name })),
      ...nodes.unreachable.map(({ name }) => ({ name })),
      ...nodes.orphaned.map((name) => ({ name, obstacle: orphanText(app) })),
    ]);
    const where = countNodes(nodes.configured.length);
    printLine(context.io.stderr, `Stopping ${app} on ${where}: waiting for it to drain and exit`);
    const connect = () => context.connect(rpcTarget(context.flags, context.io.env));
    return stopResult(app, await awaitOutcome(client, app, context.io, connect));
  },
});

/** @throws {CommandError} After Ctrl-C, or if the agent goes away. */
async function awaitOutcome(
  client: RpcClient,
  app: string,
  io: Io,
  connect: () => Promise<RpcClient>,
): Promise<StopOutcome> {
  const waiting = new AbortController();
  const ignoreSignal = io.onSignal('SIGINT', () => waiting.abort());
  // Replies keep their order, so one on the same connection would wait for the outcome.
  let second: Promise<RpcClient> | undefined;
  const ask = async () => {
    second ??= connect();
    return askNodeStatuses(await second, kind, app);
  };
  void showProgress(ask, io.stderr, waiting.signal);
  try {
    const { stopOutcome } = kind.protocol.requests;
    return await abortable(waiting.signal, () => client.call(stopOutcome, { resource: app }));
  } catch (error) {
    const cause = waiting.signal.aborted ? 'interrupted' : failureText(error);
    const advice = `The stop is in force, but ${app} may still be running: repeat the command to wait for it`;
    throw new CommandError(showValue(`${cause}. ${advice}`), { cause: error });
  } finally {
    ignoreSignal();
    waiting.abort();
    await second?.then((each) => each.close(), reasonOf);
  }
}

/**
 * Names the nodes that are still at work, since a worker may take an hour to finish its job.
 *
 * @public Exported for its test.
 */
export async function showProgress(
  ask: () => Promise<readonly { name: string; phase?: string | undefined }[]>,
  stderr: TextSink,
  signal: AbortSignal,
): Promise<void> {
  const shown = new Map<string, string>();
  for (;;) {
    await pause(progressMs, signal);
    // The outcome reports any problem that lasts.
    const nodes = signal.aborted ? [] : await ask().catch(() => []);
    if (signal.aborted) return;
    const phases = new Map(
      nodes.flatMap(({ name, phase }) =>
        phase === undefined || phase === shown.get(name) ? [] : [[name, phase] as const],
      ),
    );
    for (const [name, phase] of phases) shown.set(name, phase);
    for (const { nodes: names, value } of groupNodes(phases))
      printLine(stderr, showValue(`  ${shortList(names, 5)}: still ${value}`));
  }
}

/** @public Exported for its test. */
export function stopResult(app: string, outcome: StopOutcome): Result {
  const reasons = new Map(outcome.map(({ name, reason = null }) => [name, reason]));
  const groups = groupNodes(reasons);
  const stopped = [...reasons.values()].filter((reason) => reason === null).length;
  const ok = stopped === reasons.size;
  const lines = [
    `${app} has stopped on ${ok ? '' : `${stopped} of `}${countNodes(reasons.size)}`,
    ...groups.flatMap(({ nodes: names, value }) =>
      value === null ? [] : `  It may still run on ${names.join(', ')}: ${value}`,
    ),
    `To start it, run "tserf deploy start ${app}"`,
  ];
  const outcomes = groups.flatMap(({ nodes: names, value }) =>
    names.map((name) => ({ name, stopped: value === null, reason: value })),
  );
  return {
    text: lines.map(showValue).join('\n'),
    json: { ok, resource: app, nodes: outcomes },
    exitCode: ok ? 0 : 1,
  };
}

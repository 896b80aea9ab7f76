import { pause } from '@tserf/agent/experimental';
import {
  defineAgentCommand,
  printLine,
  type Result,
  type RpcClient,
  showValue,
  signerFlags,
} from '@tserf/command';
import { countNodes, groupNodes } from '@tserf/command/experimental';
import { askNodeStatuses, Submitter } from '@tserf/rollout/commands';
import type { Status } from '@tserf/rollout/protocol';
import type { AppNodes } from '../app/find-nodes.js';
import { kind } from '../protocol.js';
import {
  orphanText,
  refuseDuringRollout,
  refuseUnlessStoppable,
  requireAppNodes,
} from './checks.js';

type NodeStatus = Status[number]['nodes'][number];

const pollMs = 500;

/**
 * How long to wait for a node that isn't working on the stop. A single reply may get lost, and a node
 * that has missed the stop gets it from a peer within about ten seconds.
 */
const patienceMs = { withProblem: 3_000, otherwise: 30_000 };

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
    await submitter.stop();
    const where = countNodes(nodes.configured.length);
    printLine(context.io.stderr, `Stopping ${app} on ${where}: waiting for it to drain and exit`);
    return stopResult(app, nodes, await awaitStop(client, app, nodes.configured));
  },
});

/** Resolves to the state of the nodes once each has stopped, or has made no progress for too long. */
async function awaitStop(client: RpcClient, app: string, names: readonly string[]) {
  const beganMs = performance.now();
  const progressMs = new Map<string, number>();
  for (; ; await pause(pollMs)) {
    const statuses = await askNodeStatuses(client, kind, app);
    const nowMs = performance.now();
    for (const { name, phase } of statuses) if (phase !== undefined) progressMs.set(name, nowMs);
    const isAwaited = (name: string) => {
      const status = statuses.find((each) => each.name === name);
      if (status !== undefined && hasStopped(status)) return false;
      const limitMs = status?.problem ? patienceMs.withProblem : patienceMs.otherwise;
      return nowMs - (progressMs.get(name) ?? beganMs) < limitMs;
    };
    if (!names.some(isAwaited)) return statuses;
  }
}

function hasStopped({ stop, isCurrent, phase }: NodeStatus): boolean {
  return stop !== undefined && isCurrent && phase === undefined;
}

/** @public Exported for its test. */
export function stopResult(app: string, nodes: AppNodes, statuses: readonly NodeStatus[]): Result {
  const reasons = new Map<string, string | null>([
    ...nodes.configured.map((name) => [name, 'it is not responding'] as const),
    ...statuses.map((status) => [status.name, reasonIn(status)] as const),
    ...nodes.orphaned.map((name) => [name, orphanText(app)] as const),
  ]);
  for (const { name, reason } of nodes.unreachable)
    if (reasons.get(name) !== null)
      reasons.set(name, `${reason} (it stops ${app} when it is back)`);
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

/** Says why a node may still run the app. Null if it has stopped. */
function reasonIn(status: NodeStatus): string | null {
  if (hasStopped(status)) return null;
  if (status.stop === undefined) return 'it has been started again in the meantime';
  return status.problem ?? 'it has not accepted the stop (see its log)';
}

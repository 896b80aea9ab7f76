import { readJson } from '@tserf/agent/experimental';
import {
  type AgentContext,
  bool,
  CommandError,
  defineAgentCommand,
  isConfirmed,
  printLine,
  type Result,
  type RpcClient,
  showValue,
  signerFlags,
  yesFlag,
} from '@tserf/command';
import { countNodes, groupNodes, memberAsker } from '@tserf/command/experimental';
import { askNodeStatuses, Submitter } from '@tserf/rollout/commands';
import { follow, type SessionCommand } from '../../shared/sessions/follow.js';
import type { Removal } from '../app/app.js';
import type { AppNodes } from '../app/find-nodes.js';
import { agentApp } from '../app/names.js';
import { kind } from '../protocol.js';
import { grantResourceOf, secretsResourceOf } from '../secrets/names.js';
import { secretsProtocol } from '../secrets/protocol.js';
import { findSessionSigner } from '../session-signer.js';
import { orphanText, refuseDuringRollout, requireAppNodes } from '../stopping/checks.js';
import {
  type RemovalRequest,
  type RemovalTerms,
  removalProtocol,
  removalSchema,
  removalSubject,
} from './protocol.js';

type NodeOutcome =
  ({ readonly isRemoved: true } & Removal) | { readonly isRemoved: false; readonly reason: string };

/** Each node's output is truncated to this many characters. */
const outputLimit = 16_384;

export const removeCommand = defineAgentCommand({
  usage: 'deploy remove [options] app',
  description: [
    "After a confirmation, drains an app, stops it permanently on all nodes, and deletes its releases. Its secrets, its data in 'shared' and the files that it has written into its releases are kept, and the command prints their location. Afterward, you can delete the app's entry from the nodes' configuration, or deploy it again.",
    'Your SSH key needs the role deploy.APP@tserf. With -delete-data, it also needs delete-data.APP@tserf, plus secret.APP/*@tserf if the app has secrets.',
    'Exits with 1 if the app may still be installed on any node, such as one that is down. The command is safe to rerun.',
  ],
  flags: {
    'delete-data': bool(
      "Also delete its secrets, the files that it has written, and the data in 'shared' or the container's volumes.",
      false,
    ),
    ...yesFlag,
    ...signerFlags,
  },
  examples: [
    ['tserf deploy remove shop', 'Remove the app, and keep its data.'],
    ['tserf deploy remove shop -delete-data', 'Also delete its data.'],
  ],
  failure: 'Error removing',
  scope: 'cluster',
  check: ({ args }) =>
    args[0] === agentApp
      ? `the app ${agentApp} is the agent itself (to stop managing it, run "tserf deploy forget ${agentApp}")`
      : undefined,
  async run(context, client) {
    const { flags, io } = context;
    const [app = ''] = context.args;
    const request: RemovalRequest = { app, deletesData: flags['delete-data'] };
    const nodes = await requireAppNodes(client, app);
    if (!flags.yes && io.onKey === undefined)
      throw new CommandError(
        'removing an app requires confirmation, but there is no terminal: add -yes',
      );
    await refuseDuringRollout(client, app);
    // Detect a missing role before changing anything.
    const sign = await findSessionSigner(context, client, removalSubject(request));
    const submitters = await openSubmitters(context, client, request);
    const where = countNodes(nodes.configured.length);
    const question = request.deletesData
      ? `Delete ${app} with all its data and secrets on ${where}? This cannot be undone.`
      : `Stop ${app} and delete its releases on ${where}? Its data and secrets are kept.`;
    if (!(await isConfirmed(io, question, flags.yes))) return 1;

    // A rollout may have started while the user was being prompted.
    await refuseDuringRollout(client, app);
    for (const submitter of submitters) await submitter.forget({ mayBeUnknown: true });
    const signed = await sign({ verb: 'remove' } satisfies RemovalTerms, {});
    const outcomes = skippedNodes(app, nodes);
    const ask = memberAsker(client, removalProtocol.queries.remove);
    printLine(io.stderr, `Removing ${app} from ${where}: waiting for it to drain and stop`);
    await Promise.all(
      nodes.configured.map(async (node) => {
        const outcome = await removeFrom(node, {
          ...signed,
          ask: (name, poll) => ask(name, { ...poll, ...request }),
        });
        outcomes.set(node, outcome);
        printLine(io.stderr, showValue(`${node}: ${outcome.isRemoved ? 'removed' : 'failed'}`));
      }),
    );
    const keepsSecrets = !request.deletesData && (await mayHaveValues(client, app));
    const note = keepsSecrets ? `The app's secrets were kept (see "tserf secret list ${app}")` : '';
    return { ...resultOf(request, outcomes), note };
  },
});

/**
 * Opens a submitter for each resource to forget. The app is forgotten first, so that no node
 * restarts it after its secrets have been deleted.
 */
async function openSubmitters(
  context: AgentContext<typeof signerFlags>,
  client: RpcClient,
  { app, deletesData }: RemovalRequest,
): Promise<Submitter[]> {
  const deletesSecrets = deletesData && (await hasSecrets(client, app));
  const others = deletesSecrets ? [secretsResourceOf(app), grantResourceOf(app)] : [];
  const submitters: Submitter[] = [];
  for (const resource of [app, ...others])
    submitters.push(await Submitter.open({ context, client, kind, resource, checksRole: true }));
  return submitters;
}

/** Whether any node has, or should have, a version of the app's secrets. */
async function hasSecrets(client: RpcClient, app: string): Promise<boolean> {
  const nodes = await askNodeStatuses(client, kind, secretsResourceOf(app));
  return nodes.some(({ version, desired }) => (version ?? desired) !== undefined);
}

/** Unlike `hasSecrets`, this is false once the last secret has been unset. */
function mayHaveValues(client: RpcClient, app: string): Promise<boolean> {
  return client.call(secretsProtocol.requests.secrets, { app }).then(
    ({ secrets }) => secrets.length > 0,
    // The app has been removed by now, so unreadable secrets must not fail the command.
    () => true,
  );
}

async function removeFrom(
  node: string,
  session: Omit<SessionCommand, 'output' | 'plugin'>,
): Promise<NodeOutcome> {
  let json = '';
  const { result, reason } = await follow(node, {
    ...session,
    plugin: '@tserf/handlers/deploy',
    output: {
      isBlocked: false,
      add(_node, text) {
        json = (json + text).slice(0, outputLimit);
      },
      end() {},
    },
  });
  if (result !== 'succeeded') return { isRemoved: false, reason: `${result}: ${reason}` };
  return { isRemoved: true, ...readJson(removalSchema, json) };
}

function skippedNodes(app: string, { orphaned, unreachable }: AppNodes): Map<string, NodeOutcome> {
  const outcomes = new Map<string, NodeOutcome>();
  for (const name of orphaned) outcomes.set(name, { isRemoved: false, reason: orphanText(app) });
  for (const { name, reason } of unreachable) {
    const remedy = 'the app may still be installed there; rerun this command when the node is back';
    outcomes.set(name, { isRemoved: false, reason: `${reason} (${remedy})` });
  }
  return outcomes;
}

function resultOf({ app }: RemovalRequest, outcomes: ReadonlyMap<string, NodeOutcome>): Result {
  const groups = groupNodes(outcomes);
  const removed = [...outcomes.values()].filter(({ isRemoved }) => isRemoved).length;
  const isComplete = removed === outcomes.size;
  const lines = [
    `${app} was removed from ${isComplete ? '' : `${removed} of `}${countNodes(outcomes.size)}`,
    ...groups.map(({ nodes, value }) => `  ${nodes.join(', ')}: ${outcomeText(value)}`),
  ];
  const nodes = groups.flatMap(({ nodes: names, value }) =>
    names.map((name) => ({
      name,
      removed: value.isRemoved,
      kept_data: (value.isRemoved && value.keptData) || null,
      may_still_run: !value.isRemoved || (value.mayStillRun ?? false),
      reason: value.isRemoved ? null : value.reason,
    })),
  );
  return {
    text: lines.map(showValue).join('\n'),
    json: { ok: isComplete, resource: app, nodes },
    exitCode: isComplete ? 0 : 1,
  };
}

function outcomeText(outcome: NodeOutcome): string {
  if (!outcome.isRemoved) return outcome.reason;
  const data =
    outcome.keptData === undefined ? 'no data is left' : `its data is kept in ${outcome.keptData}`;
  return outcome.mayStillRun ? `${data}. tserf does not run this app, so stop it yourself` : data;
}

import { hostname, userInfo } from 'node:os';
import { pause } from '@tserf/agent/plugin';
import type { JsonValue, Outcome, RpcClient } from '@tserf/command';
import {
  type AgentContext,
  alignColumns,
  askPlugin,
  CommandError,
  defineAgentCommand,
  type FlagTable,
  type FlagValues,
  failureText,
  integer,
  printLine,
  rpcTarget,
  showValue,
  signerFlags,
  text,
  toFlag,
} from '@tserf/command';
import type { Progress } from '../coordinator/rollout.js';
import type { RolloutCommand, StatusReport } from '../protocol/requests.js';
import { withMissedNodes } from './missed-nodes.js';
import { countNodes, openRolloutView, resultText } from './progress-text.js';
import { giveSpec, type Wish } from './submit.js';

/** The words of a plugin whose resources are changed by rollouts. */
export interface RolloutKind {
  /** The name of the plugin, and of its commands. */
  readonly plugin: 'deploy' | 'config-push';
  readonly command: 'deploy' | 'push';
  /** What the commands change: `app` or `path`. */
  readonly argument: string;
}

export const deployKind: RolloutKind = { plugin: 'deploy', command: 'deploy', argument: 'app' };
export const pushKind: RolloutKind = { plugin: 'config-push', command: 'push', argument: 'path' };

const batchFlag = {
  batch: text('N', 'How many nodes change at the same time: a number, or a percentage.', '25%'),
} satisfies FlagTable;

/** The flags of commands that give a spec. */
export const specFlags = {
  ...toFlag,
  canary: integer('N', 'How many nodes go first. If one of them fails, no other node changes.', 1),
  ...batchFlag,
  'max-failures': integer('N', 'With more failed nodes, all changed nodes are rolled back.', 0),
  ...signerFlags,
} satisfies FlagTable;

/** The person who gives a spec, such as `ada@laptop`. */
function whoami(): string {
  const { SUDO_USER: user = userInfo().username } = process.env;
  return `${user}@${hostname()}`;
}

/** What all specs have. */
export function specOf(flags: FlagValues<typeof specFlags>, resource: string) {
  const { to, canary, batch, 'max-failures': maxFailures } = flags;
  return {
    type: 'spec',
    resource,
    to,
    by: whoami(),
    plan: { canary, batch, maxFailures },
  } as const;
}

const progressSample = {
  id: '',
  resource: '',
  action: '',
  version: '',
  nodes: [{ name: '', state: '', phase: '', 'reason?': '', 'output?': '' }],
  away: [''],
  'end?': { result: '', 'reason?': '' },
  '?': null,
};

const pollMs = 250;

/** A rollout may restart the agent that coordinates it. */
const restartLimitMs = 30_000;

/**
 * Gives a spec that begins a rollout, and shows its progress until it ends. The exit code is 0 when it succeeded. The agent goes on
 * when this ends early.
 */
export async function startRollout(
  context: AgentContext<typeof signerFlags>,
  client: RpcClient,
  kind: RolloutKind,
  wish: Wish,
): Promise<Outcome> {
  const { flags, io, connect } = context;
  const first = await giveSpec<Progress>(context, client, kind, wish, progressSample);
  const resource = showValue(first.resource);
  const hint = `see "tserf ${kind.command} status ${resource}"`;
  const show = flags.format === 'text' ? openRolloutView(io) : () => {};
  const stopping = new AbortController();
  const ignoreSignal = io.onSignal('SIGINT', () => stopping.abort());
  let agent = client;
  let progress = first;
  let heardMs = Date.now();
  try {
    while (progress.end === undefined) {
      show(progress);
      await pause(pollMs, stopping.signal);
      if (stopping.signal.aborted) {
        const stop = `stop it with "tserf ${kind.command} unlock ${resource}"`;
        printLine(io.stderr, `It continues in the background: ${hint}, or ${stop}`);
        return 1;
      }
      let latest: Progress | null = progress;
      try {
        const request = { type: 'progress', resource: first.resource };
        latest = await askPlugin<Progress | null>(agent, kind.plugin, request, progressSample);
        heardMs = Date.now();
      } catch (error) {
        if (Date.now() - heardMs > restartLimitMs)
          throw new CommandError(`${failureText(error)}: ${hint} on another agent`);
        await agent.close();
        agent = await connect(rpcTarget(flags, io.env)).catch(() => agent);
      }
      if (latest?.id !== first.id) throw new CommandError(`the agent was restarted: ${hint}`);
      progress = latest;
    }
    show(progress);
    progress = await withMissedNodes(agent, progress);
  } finally {
    ignoreSignal();
    await agent.close();
  }
  // A rollback counts as succeeded even if nodes fail, so the exit code must report them.
  const isPartial =
    progress.action === 'rollback' && progress.nodes.some(({ state }) => state === 'failed');
  const exitCode =
    progress.end?.result === 'succeeded' && !progress.isRefused && !isPartial ? 0 : 1;
  return { text: resultText(progress), json: progress as unknown as JsonValue, exitCode };
}

const statusSample = [
  { resource: '', nodes: [{ name: '', 'version?': '', 'desired?': '', isCurrent: true }] },
];

/** The commands that both kinds have. */
export function rolloutCommands(kind: RolloutKind) {
  const { plugin, command, argument } = kind;
  const askNodes = (client: RpcClient, request: RolloutCommand) =>
    askPlugin<StatusReport>(client, plugin, request, statusSample);
  const example = command === 'deploy' ? 'shop' : '/etc/haproxy/haproxy.cfg';

  const rollback = defineAgentCommand({
    usage: `${command} rollback [options] ${argument}`,
    description:
      'Restores the previous version on all nodes that the last rollout targeted. A second rollback changes nothing.',
    flags: { ...batchFlag, ...signerFlags },
    examples: [[`tserf ${command} rollback ${example}`, 'Return to the version before.']],
    failure: 'Error rolling back',
    async run(context, client) {
      const [resource = ''] = context.args;
      // It goes on in any case: the version that it leaves is worse.
      const plan = { canary: 0, batch: context.flags.batch, maxFailures: 1_000_000 };
      const command = { type: 'rollback', resource, by: whoami(), plan } as const;
      return startRollout(context, client, kind, { resource, request: () => ({ command }) });
    },
  });

  const status = defineAgentCommand({
    usage: `${command} status [options] [${argument}]`,
    description:
      'Shows which version each node has, and which one it should have. Exits with 1 when they differ anywhere. Any agent with the plugin can answer.',
    examples: [[`tserf ${command} status ${example}`, 'Show one of them.']],
    failure: 'Error asking for the status',
    async run(context, client) {
      const [resource] = context.args;
      const answer = await askNodes(client, { type: 'status', resource });
      const report = answer
        .map((each) => ({ ...each, nodes: each.nodes.filter(isConcerned) }))
        .filter(({ nodes }) => nodes.length > 0);
      const none = `No node has ${resource === undefined ? 'anything' : showValue(resource)}`;
      const text = report.map(resourceText).join('\n\n') || none;
      const exitCode = report.every(({ nodes }) => nodes.every(isGood)) ? 0 : 1;
      return { text, json: report as unknown as JsonValue, exitCode };
    },
  });

  const unlock = defineAgentCommand({
    usage: `${command} unlock [options] ${argument}`,
    description:
      'Stops the running rollout. Its nodes finish their current step. The lease of an unresponsive coordinator expires after 30 seconds.',
    examples: [[`tserf ${command} unlock ${example}`, 'Stop the rollout that runs.']],
    failure: 'Error unlocking',
    async run(context, client) {
      const [resource = ''] = context.args;
      const report = await askNodes(client, { type: 'unlock', resource });
      const nodes = report
        .flatMap((each) => each.nodes)
        .filter((node) => node.coordinator !== undefined);
      const holder = nodes[0]?.coordinator;
      const text =
        holder === undefined
          ? `No rollout of ${showValue(resource)} has changed any node at the moment`
          : `Stopped the rollout that ${showValue(holder)} coordinates on ${countNodes(nodes.length)}`;
      return { text, json: { [argument]: resource, nodes: nodes.map(({ name }) => name) } };
    },
  });

  const forget = defineAgentCommand({
    usage: `${command} forget [options] ${argument}`,
    description:
      'Stops managing it on all nodes. What is installed stays in place. Nodes that return or join later do not get it.',
    flags: signerFlags,
    examples: [[`tserf ${command} forget ${example}`, 'Leave it to others.']],
    failure: 'Error forgetting',
    async run(context, client) {
      const [resource = ''] = context.args;
      const command = { type: 'forget', resource, by: whoami() } as const;
      await giveSpec(context, client, kind, { resource, request: () => ({ command }) }, null);
      return {
        text: `${showValue(resource)} is no longer managed`,
        json: { [argument]: resource },
      };
    },
  });

  return {
    rollback: ['Returns to the version before', async () => rollback],
    status: ['Shows what each node has', async () => status],
    unlock: ['Stops the rollout that runs', async () => unlock],
    forget: ['Stops managing it', async () => forget],
  } as const;
}

function resourceText({ resource, nodes }: StatusReport[number]): string {
  const coordinator = nodes.find((node) => node.coordinator !== undefined)?.coordinator;
  const state =
    coordinator === undefined
      ? `in sync on ${nodes.filter(isGood).length} of ${countNodes(nodes.length)}`
      : `${coordinator} coordinates a rollout`;
  const rows = nodes.map(({ name, version = '-', desired, isCurrent, phase, problem }) => {
    const lack = isCurrent || coordinator !== undefined ? undefined : `desired: ${desired}`;
    const notes = [lack, phase ?? problem].filter((note) => note !== undefined);
    return [`  ${name}`, version, notes.join('; ')].map(showValue);
  });
  return [showValue(`${resource}: ${state}`), alignColumns(rows)].join('\n').replace(/ +$/gm, '');
}

/** Others only accept the resource. */
const isConcerned = ({ version, desired, phase }: StatusReport[number]['nodes'][number]) =>
  (version ?? desired ?? phase) !== undefined;

const isGood = ({ isCurrent, problem }: StatusReport[number]['nodes'][number]) =>
  isCurrent && problem === undefined;

import { pause } from '@tserf/agent/experimental';
import {
  CommandError,
  defineAgentCommand,
  printLine,
  type Result,
  type RpcClient,
  showValue,
  signerFlags,
} from '@tserf/command';
import { resultText, watchRollout } from '@tserf/rollout/commands';
import { isInEffect } from '@tserf/rollout/protocol';
import { recipientNames, recipientsFlags } from '../../../shared/recipients/choose-recipients.js';
import { grantResourceOf } from '../../secrets/names.js';
import { grantLimit } from '../../secrets/protocol.js';
import { askOverview, type Overview, refuseIfSilent } from './overview.js';
import { confirmRecipients } from './recipients.js';
import { allAtOnce, openSubmitter } from './submitter.js';

/** How long the new nodes may take to fetch the secrets. */
const timeoutMs = 60_000;

const pollMs = 500;

export const grantCommand = defineAgentCommand({
  usage: 'secret grant [options] app',
  description: [
    'Shares the secrets of an app with its new nodes, after you confirm their keys. The new nodes fetch the values from other nodes, so you do not need to know the values, and no other node restarts. Each new node then installs the app automatically.',
    'Exits with 0 when all live nodes of the app have all its secrets. For an app without secrets, it only confirms the keys.',
  ],
  flags: { ...recipientsFlags, ...signerFlags },
  examples: [['tserf secret grant notes', 'Share the secrets of an app with a new server.']],
  failure: 'Error granting the secrets',
  scope: 'cluster',
  async run(context, client) {
    const [app = ''] = context.args;
    let overview = await askOverview(client, app);
    refuseIfSilent(app, overview.silent);
    const resource = grantResourceOf(app);
    const submitter = await openSubmitter(context, client, resource);
    const { live } = await confirmRecipients(context, client, overview);
    const granted = live.filter(
      ({ node }) => overview.secrets.length > 0 && overview.problems.has(node),
    );
    const nodes = granted.map(({ node }) => node);
    if (granted.length > 0) {
      checkGrant(overview, granted.length);
      printLine(context.io.stderr, `Granting the secrets of ${app} to ${recipientNames(granted)}`);
      const content = { keys: granted.map(({ key }) => key) };
      const staged = await submitter.stage({ content }, { version: 'grant', to: {} });
      const rollout = await submitter.submit(staged, { plan: allAtOnce, waits: true });
      const progress = await watchRollout(submitter, rollout, { isQuiet: true });
      if (progress === undefined) return 1;
      if (!isInEffect(progress.end?.result)) throw new CommandError(resultText(progress));
      overview = await awaitSecrets(client, app, nodes);
    }
    return resultOf(overview, nodes);
  },
});

function checkGrant({ secrets }: Overview, nodeCount: number): void {
  if (nodeCount > grantLimit)
    throw new CommandError(
      `a grant covers at most ${grantLimit} nodes: add them in smaller groups, or set the secrets again`,
    );
  // A grant covers only secrets that were signed before it, so it would miss any that are dated in
  // the future.
  const later = secrets.find(({ atMs }) => atMs >= Date.now());
  if (later !== undefined)
    throw new CommandError(
      `${later.name} has a timestamp in the future: if this machine's clock is right, set it again with "tserf secret set"`,
    );
}

async function awaitSecrets(
  client: RpcClient,
  app: string,
  nodes: readonly string[],
): Promise<Overview> {
  const untilMs = performance.now() + timeoutMs;
  for (; ; await pause(pollMs)) {
    const overview = await askOverview(client, app);
    const isDone = (node: string) => overview.nodes.includes(node) && !overview.problems.has(node);
    if (nodes.every(isDone) || performance.now() > untilMs) return overview;
  }
}

function resultOf(overview: Overview, nodes: readonly string[]): Result {
  const { app, problems } = overview;
  const lacking = new Map([...problems].filter(([node]) => overview.nodes.includes(node)));
  for (const node of nodes)
    if (!overview.nodes.includes(node)) lacking.set(node, 'the node did not respond');
  const granted = nodes.filter((node) => !lacking.has(node));
  const leftOut = [...lacking].map(([node, reason]) => ({ node, reason }));
  const lines = leftOut.map(({ node, reason }) => `Not on ${node}: ${reason}`);
  if (granted.length > 0) lines.unshift(`The secrets of ${app} are now on ${granted.join(', ')}`);
  const idle =
    overview.secrets.length === 0
      ? `Confirmed the node keys for ${app}. It has no secrets to share yet.`
      : `All live nodes already have the secrets of ${app}`;
  const ok = leftOut.length === 0;
  return {
    text: lines.map(showValue).join('\n') || showValue(idle),
    json: { ok, app, granted, left_out: leftOut },
    exitCode: ok ? 0 : 1,
  };
}

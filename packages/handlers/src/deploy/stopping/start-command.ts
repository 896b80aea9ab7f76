import { defineAgentCommand } from '@tserf/command';
import {
  followRollout,
  planOf,
  planProblem,
  restartFlags,
  Submitter,
} from '@tserf/rollout/commands';
import { kind } from '../protocol.js';
import { refuseUnlessStoppable, requireAppNodes } from './checks.js';

// There is no -to flag, because a stop applies to all nodes too.
const { to: _to, ...startFlags } = restartFlags;

export const startCommand = defineAgentCommand({
  usage: 'deploy start [options] app',
  description: [
    'Starts an app that "tserf deploy stop" has stopped. Each node starts its desired release with the current settings and secrets, and with the same canary, batches and health checks as a deploy. Nothing is migrated, and jobs that fell due in the meantime are not made up for.',
    'If a node fails, the app is stopped again. Nodes that are offline start it when they return. Exits with 0 when all live nodes run the app.',
  ],
  flags: startFlags,
  examples: [['tserf deploy start shop', 'Start the app on all nodes.']],
  failure: 'Error starting',
  scope: 'cluster',
  check: ({ flags }) => planProblem(planOf(flags)),
  async run(context, client) {
    const { flags } = context;
    const [resource = ''] = context.args;
    await refuseUnlessStoppable(client, resource, await requireAppNodes(client, resource));
    const submitter = await Submitter.open({ context, client, kind, resource });
    const pace = { plan: planOf(flags), waits: !flags['no-queue'] };
    return followRollout(submitter, await submitter.submit({ type: 'start', resource }, pace));
  },
});

import { type CallFunctions, defineProtocol } from '@tserf/agent/plugin';
import type { RolloutContext, Rollouts } from '@tserf/rollout';
import { Sessions } from '../shared/sessions/sessions.js';
import { inspectionProtocol } from './app/inspection.js';
import type { App } from './app/life-cycle.js';
import { hasSettings } from './app/settings.js';
import { containerProtocol } from './container/protocol.js';
import { TagLookups } from './container/tag-lookups.js';
import { logsProtocol } from './logs/protocol.js';
import { logsTask } from './logs/task.js';
import { removalProtocol } from './removal/protocol.js';
import { removalTask } from './removal/task.js';

/** App queries that are not part of a rollout. */
export const operationsProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    ...inspectionProtocol.queries,
    ...logsProtocol.queries,
    ...removalProtocol.queries,
    ...containerProtocol.queries,
  },
});

/** The roles that these queries check, in addition to the deploy role. */
export const operationsRoles = ['logs.*', 'delete-data.*'];

interface Operations {
  readonly queries: CallFunctions<typeof operationsProtocol.queries>;
  stop(): Promise<void>;
}

/** Implements `operationsProtocol`. */
export function startOperations(
  context: RolloutContext,
  rollouts: Rollouts,
  appOf: (name: string) => App | undefined,
): Operations {
  const isUnsigned = () => context.options.unsigned;
  const logs = new Sessions(context, isUnsigned);
  const removals = new Sessions(context, isUnsigned);
  const lookups = new TagLookups();
  return {
    queries: {
      inspectApp({ app }) {
        if (appOf(app) !== undefined) return 'configured';
        return hasSettings(context.dir, app) ? 'orphaned' : 'absent';
      },
      logs: (poll, call) => logs.answer(poll, call, logsTask(poll.app, appOf(poll.app))),
      remove: (poll, call) =>
        removals.answer(poll, call, removalTask(poll, appOf(poll.app), rollouts)),
      lookUpTag(request) {
        const lookUp = appOf(request.app)?.lookUp;
        if (lookUp === undefined) return { status: 'not-a-container' };
        return lookups.answer(request, () => lookUp(request.version, context.signal));
      },
    },
    async stop() {
      await Promise.all([logs.stop(), removals.stop()]);
    },
  };
}

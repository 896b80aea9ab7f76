import { HttpError } from '@tserf/agent/http';
import { errorText } from '@tserf/core/internal';
import {
  type App,
  type Outcome,
  outcomeSchema,
  rollbackRequestSchema,
  rolloutRequestSchema,
} from '../../api/schemas.js';
import { rolloutPlugins } from '../view/questions.js';
import { type Call, defineRoute } from './route.js';

const action = { method: 'POST', output: outcomeSchema } as const;

/** That of `tserf deploy rollback`. It goes on in any case: the version that it leaves is worse. */
const rollbackPlan = { canary: 0, batch: '25%', maxFailures: 1_000_000 };

/** Each request names what the client has seen. So a second one changes nothing, and an outdated one is refused. */
export const rolloutRoutes = {
  rollback: defineRoute({
    ...action,
    path: '/api/rollback',
    summary: 'Starts a rollback to the version before a spec.',
    input: rollbackRequestSchema,
    run: (call, request) =>
      change(call, request.app, ({ name, spec, rollout }) => {
        const isUndone =
          rollout?.action === 'rollback' && (rollout.end?.result ?? 'succeeded') === 'succeeded';
        if (isUndone) return undefined;
        if (spec?.id !== request.spec) throw outdated(name);
        return { type: 'rollback', plan: rollbackPlan };
      }),
  }),

  restart: defineRoute({
    ...action,
    path: '/api/restart',
    summary: 'Restarts a failed or interrupted rollout.',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request.app, ({ name, rollout }) => {
        if (rollout?.id !== request.rollout) throw outdated(name);
        if (rollout.end === undefined || rollout.end.result === 'succeeded') return undefined;
        return { type: 'restart', rollout: rollout.id, coordinator: rollout.coordinator };
      }),
  }),

  stop: defineRoute({
    ...action,
    path: '/api/stop',
    summary: 'Stops a rollout. Its nodes then return to the desired version.',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request.app, ({ name, rollout }) => {
        if (rollout?.id !== request.rollout) throw outdated(name);
        return rollout.end === undefined ? { type: 'unlock' } : undefined;
      }),
  }),
};

const outdated = (app: string) =>
  new HttpError(409, `${app} has changed in the meantime: look at its new state first`);

/** Gives the command that `decide` returns to the plugin of this agent, as the command line does. */
async function change(
  { host, viewers, client, by, inTurn, response }: Call,
  resource: string,
  decide: (app: App) => object | undefined,
): Promise<Outcome> {
  client.requirePermission('read');
  return inTurn(async () => {
    // Otherwise, clients that do not wait could fill the queue.
    if (response.destroyed) return { hasChanged: false };
    const view = await viewers.completeView();
    const current = () => {
      const app = view.apps.find(({ name }) => name === resource);
      if (app === undefined) throw new HttpError(404, `there is no app or file "${resource}"`);
      return app;
    };
    const plugin = rolloutPlugins[current().kind];
    client.requirePermission(`plugin:${plugin}`);
    await view.refresh(current());
    const command = decide(current());
    if (command === undefined) return { hasChanged: false };
    const request = Buffer.from(`${JSON.stringify({ ...command, resource, by })}\n`);
    await host.request(plugin, request).catch((error) => {
      const problem = errorText(error);
      const remedy = problem.startsWith('no handler') ? ': use an agent that has this plugin' : '';
      throw new HttpError(409, problem + remedy);
    });
    await view.refresh(current());
    return { hasChanged: true };
  });
}

import { HttpError } from '@tserf/agent/http';
import { errorCode, errorText } from '@tserf/core/internal';
import { type RolloutProtocol, rollbackPlan, rolloutProtocol } from '@tserf/rollout/protocol';
import {
  type Outcome,
  outcomeSchema,
  type Resource,
  type RolloutRequest,
  rollbackRequestSchema,
  rolloutRequestSchema,
} from '../../api/schemas.js';
import { type Call, defineRoute } from './route.js';

const action = { method: 'POST', output: outcomeSchema } as const;

/** Sends a request to the rollout plugin of this agent. */
type PluginCall = (requests: RolloutProtocol['requests']) => Promise<unknown>;

/** Each request names what the client has seen. That makes it idempotent, and an outdated one is rejected. */
export const rolloutRoutes = {
  rollback: defineRoute({
    ...action,
    path: '/api/rollback',
    summary: 'Starts a rollback to the version before a spec.',
    input: rollbackRequestSchema,
    run: (call, request) =>
      change(call, request, ({ name, spec, rollout }) => {
        const isUndone =
          rollout?.action === 'rollback' && (rollout.end?.result ?? 'succeeded') === 'succeeded';
        if (isUndone) return undefined;
        if (spec?.id !== request.spec) throw outdated(name);
        return ({ rollback }) =>
          call.host.call(rollback, { resource: name, by: call.by, plan: rollbackPlan() });
      }),
  }),

  restart: defineRoute({
    ...action,
    path: '/api/restart',
    summary: 'Restarts a failed or interrupted rollout.',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request, ({ name, rollout }) => {
        if (rollout?.id !== request.rollout) throw outdated(name);
        if (rollout.end === undefined || rollout.end.result === 'succeeded') return undefined;
        const input = {
          resource: name,
          by: call.by,
          rollout: rollout.id,
          coordinator: rollout.coordinator,
        };
        return ({ restart }) => call.host.call(restart, input);
      }),
  }),

  stop: defineRoute({
    ...action,
    path: '/api/stop',
    summary: 'Stops a rollout. Its nodes then return to the desired version.',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request, ({ name, rollout }) => {
        if (rollout?.id !== request.rollout) throw outdated(name);
        if (rollout.end !== undefined) return undefined;
        return ({ unlock }) => call.host.call(unlock, { resource: name });
      }),
  }),
};

const outdated = (resource: string) =>
  new HttpError(409, `${resource} has changed in the meantime: look at its new state first`);

/** Refreshes a resource, and sends the request that `decide` returns for it. Without a request, nothing has to change. */
async function change(
  { viewers, client, inTurn, response }: Call,
  target: Pick<RolloutRequest, 'kind' | 'resource'>,
  decide: (resource: Resource) => PluginCall | undefined,
): Promise<Outcome> {
  client.requirePermission('read');
  return inTurn(async () => {
    // Otherwise, clients that do not wait could fill the queue.
    if (response.destroyed) return { hasChanged: false };
    const view = await viewers.completeView();
    const current = () => {
      const resource = view.resources.find(
        ({ kind, name }) => kind.plugin === target.kind && name === target.resource,
      );
      if (resource !== undefined) return resource;
      throw new HttpError(
        404,
        `there is no resource "${target.resource}" of the kind "${target.kind}"`,
      );
    };
    const { plugin } = current().kind;
    client.requirePermission(`plugin:${plugin}`);
    await view.refresh(current());
    const send = decide(current());
    if (send === undefined) return { hasChanged: false };
    await send(rolloutProtocol(plugin).requests).catch((error) => {
      const remedy = errorCode(error) === 'NO_PLUGIN' ? ': use an agent that has this plugin' : '';
      throw new HttpError(409, errorText(error) + remedy);
    });
    await view.refresh(current());
    return { hasChanged: true };
  });
}

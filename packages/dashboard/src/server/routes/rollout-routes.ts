import { HttpStatusError } from '@tserf/agent/http';
import { errorCode, errorText } from '@tserf/core/internal';
import {
  type Change,
  type EngineRequests,
  isInEffect,
  Operator,
  RollbackRefusedError,
  requestsOf,
  rollbackPlan,
  rolloutProtocol,
} from '@tserf/rollout/protocol';
import {
  type Outcome,
  outcomeSchema,
  type Resource,
  type Rollout,
  type RolloutRequest,
  rollbackRequestSchema,
  rolloutRequestSchema,
} from '../../api/schemas.js';
import { type Call, defineRoute } from './route.js';

const action = { method: 'POST', output: outcomeSchema } as const;

/**
 * Issues an unsigned command through this agent's rollout plugin. Resolves to whether anything
 * changed.
 */
type Command = (operator: Operator, requests: EngineRequests) => Promise<boolean>;

/** Don't wait for other rollouts to finish, because an HTTP request can't stay open that long. */
const noWait = { waits: false };

/**
 * Each request identifies the state that the client saw. This makes it idempotent, and lets us
 * reject outdated requests.
 */
export const rolloutRoutes = {
  rollback: defineRoute({
    ...action,
    path: '/api/rollback',
    summary: 'Rolls back to the version before the given spec.',
    permissions: '`read` and `plugin:KIND`',
    input: rollbackRequestSchema,
    run: (call, request) =>
      change(call, request, ({ name: resource, spec, rollout }) => {
        const isUndone =
          rollout?.action === 'rollback' && isInEffect(rollout.end?.result ?? 'succeeded');
        if (isUndone) return undefined;
        if (spec?.id !== request.spec) throw outdated(resource);
        return async (operator) => {
          const { to } = spec;
          const { version } = await operator.proposeRollback(resource, to);
          if (version !== spec.previous) throw outdated(resource);
          const back = { type: 'rollback', resource, version, to } as const;
          return !(await operator.submit(back, rollbackPlan(), noWait)).isAttached;
        };
      }),
  }),

  restart: defineRoute({
    ...action,
    path: '/api/restart',
    summary: 'Retries a rollout that did not succeed, with the same content, targets and plan.',
    permissions: '`read` and `plugin:KIND`',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request, (resource) => {
        const rollout = seenRollout(resource, request);
        if (rollout.end === undefined || rollout.end.result === 'succeeded') return undefined;
        return repeat(resource.name, rollout);
      }),
  }),

  promote: defineRoute({
    ...action,
    path: '/api/promote',
    summary: 'Resumes a rollout that is paused after its canaries.',
    permissions: '`read` and `plugin:KIND`',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request, (resource) => {
        const { id, coordinator, pausedUntil, end } = seenRollout(resource, request);
        if (isInEffect(end?.result)) return undefined;
        if (end !== undefined) throw outdated(resource.name);
        // Send the command even if the rollout isn't paused. Only the coordinator can tell whether
        // it was already promoted or hasn't paused yet.
        return async (operator) => {
          await operator.control('promote', resource.name, { rollout: id, coordinator });
          return pausedUntil !== undefined;
        };
      }),
  }),

  cancel: defineRoute({
    ...action,
    path: '/api/cancel',
    summary: 'Cancels a running or paused rollout. Its nodes return to their previous version.',
    permissions: '`read` and `plugin:KIND`',
    input: rolloutRequestSchema,
    run: (call, request) =>
      change(call, request, (resource) => {
        const { id, coordinator, counts, end } = seenRollout(resource, request);
        if (isInEffect(end?.result)) throw outdated(resource.name);
        if (end !== undefined || counts.undoing || counts.undone) return undefined;
        return async (operator) => {
          await operator.control('cancel', resource.name, { rollout: id, coordinator });
          return true;
        };
      }),
  }),
};

function seenRollout({ name, rollout }: Resource, request: RolloutRequest): Rollout {
  if (rollout?.id !== request.rollout) throw outdated(name);
  return rollout;
}

/**
 * Returns a command that repeats a rollout. It fetches the spec from the coordinator, because no
 * other node stores the spec of a rollout that has not succeeded.
 */
function repeat(resource: string, { id, coordinator, version }: Rollout): Command {
  return async (operator, requests) => {
    const progress = await requests.progress({ rollout: id, coordinator, offset: 0 });
    if (progress?.spec.content === undefined)
      throw new Error(
        `${coordinator} no longer has a record of this rollout; use the command line`,
      );
    const { content, to, plan } = progress.spec;
    const migrateOn =
      progress.migration?.state === 'succeeded' ? undefined : progress.spec.migrateOn;
    const changes = {
      update: { type: 'update', resource, version, content, to, migrateOn },
      rollback: { type: 'rollback', resource, version, to },
      restart: { type: 'restart', resource, to },
      start: { type: 'start', resource },
    } satisfies Record<Rollout['action'], Change>;
    return !(await operator.submit(changes[progress.action], plan, noWait)).isAttached;
  };
}

const outdated = (resource: string) =>
  new HttpStatusError(409, `${resource} has changed in the meantime; review its new state first`);

/**
 * Refreshes a resource and issues the command that `decide` returns for it. No command means that
 * there is nothing to do.
 */
async function change(
  { host, viewers, client, by, withLock, response }: Call,
  target: Pick<RolloutRequest, 'kind' | 'resource'>,
  decide: (resource: Resource) => Command | undefined,
): Promise<Outcome> {
  client.requirePermission('read');
  return withLock(async () => {
    // Skip requests whose client has disconnected, so that they can't clog the queue.
    if (response.destroyed) return { hasChanged: false };
    const view = await viewers.completeView();
    const current = () => {
      const resource = view.resources.find(
        ({ kind, name }) => kind.plugin === target.kind && name === target.resource,
      );
      if (resource !== undefined) return resource;
      throw new HttpStatusError(
        404,
        `there is no resource "${target.resource}" of the kind "${target.kind}"`,
      );
    };
    const { plugin } = current().kind;
    client.requirePermission(`plugin:${plugin}`);
    await view.refresh(current());
    const command = decide(current());
    if (command === undefined) return { hasChanged: false };
    const requests = requestsOf(rolloutProtocol(plugin), (request, input) =>
      host.call(request, input),
    );
    const hasChanged = await command(new Operator({ requests, by }), requests).catch((error) => {
      if (error instanceof RollbackRefusedError) {
        const line = `tserf ${current().kind.command} rollback ${target.resource}`;
        throw new HttpStatusError(409, `${error.message}: run "${line}" to see the choices`);
      }
      const remedy = errorCode(error) === 'NO_PLUGIN' ? ': use an agent that has this plugin' : '';
      throw new HttpStatusError(409, errorText(error) + remedy);
    });
    await view.refresh(current());
    return { hasChanged };
  });
}

import { TserfError } from '@tserf/agent/plugin';
import type { Rollouts } from '@tserf/rollout';
import type { SessionTask } from '../../shared/sessions/sessions.js';
import type { App } from '../app/life-cycle.js';
import { type RemovalRequest, type RemovalTerms, removalSubject, termsSchema } from './protocol.js';

/**
 * Removes an app from this node. Once started, it runs to completion even if the CLI disconnects.
 */
export function removalTask(
  request: RemovalRequest,
  app: App | undefined,
  rollouts: Pick<Rollouts, 'uninstall'>,
): SessionTask<RemovalTerms> {
  const { app: name, deletesData } = request;
  return {
    subject: removalSubject(request),
    termsSchema,
    async run(_terms, io, by) {
      if (app === undefined)
        throw new TserfError('NOT_FOUND', `this node has no app ${name} in its 'apps' option`);
      await rollouts.uninstall(name, { by, deletesData }, async (signal) => {
        const removal = await app.remove({ deletesData, signal });
        await io.write(Buffer.from(JSON.stringify(removal)));
      });
    },
  };
}

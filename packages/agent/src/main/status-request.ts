import type { PluginRequest } from '../node/service.js';
import { builtInTarget } from '../plugins/answer-query.js';
import type { Outcome } from '../plugins/calls.js';
import type { NodeStatus } from '../status/node-status.js';
import { statusProtocol } from '../status/protocol.js';

/**
 * Handles a client's status request. This is a request instead of a query because a large cluster's
 * status exceeds the query size limit.
 */
export function answerStatusRequest(request: PluginRequest, status: NodeStatus): Promise<Outcome> {
  const target = builtInTarget(statusProtocol, {
    requests: {
      status: () => status.read(),
      inventory: () => status.nodes(),
      removeMissing: () => status.removeMissing(),
    },
  });
  const { requests } = statusProtocol;
  const { kind, name, permission } =
    Object.values(requests).find((each) => each.name === request.name) ?? requests.status;
  return target.answer(
    { ...request, kind, from: '' },
    { kind, name, permission, signedAction: undefined },
  );
}

import type { PluginRequest } from '../node/service.js';
import { builtInTarget } from '../plugins/answer-query.js';
import type { Outcome } from '../plugins/calls.js';
import type { NodeStatus } from '../status/node-status.js';
import { statusProtocol } from '../status/protocol.js';

/** Answers a client's request for the status. It is a request, because the status of a large cluster exceeds the size limit of a query. */
export function answerStatusRequest(request: PluginRequest, status: NodeStatus): Promise<Outcome> {
  const target = builtInTarget(statusProtocol, { requests: { status: () => status.read() } });
  const { kind, name, permission } = statusProtocol.requests.status;
  return target.answer(
    { ...request, kind, from: '' },
    { kind, name, permission, signedAction: undefined },
  );
}

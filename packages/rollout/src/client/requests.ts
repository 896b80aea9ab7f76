import type { RolloutProtocol } from '../protocol/kind.js';
import type { Progress } from '../protocol/progress.js';
import { type EngineRequests, engineRequests } from '../protocol/requests.js';
import type { RolloutRef, Status } from '../protocol/status.js';

type Request = RolloutProtocol['requests'][keyof EngineRequests];

/**
 * Wraps a transport to an agent, such as an RPC client, in the functions that {@link Operator},
 * {@link readProgress} and {@link readStatus} use.
 *
 * @example
 * ```ts
 * const requests = requestsOf(kind.protocol, (request, input) => client.call(request, input));
 * ```
 */
export function requestsOf(
  protocol: RolloutProtocol,
  call: (request: Request, input: never) => Promise<unknown>,
): EngineRequests {
  const names = Object.keys(engineRequests) as (keyof EngineRequests)[];
  const entries = names.map((name) => [
    name,
    (input: never) => call(protocol.requests[name], input),
  ]);
  return Object.fromEntries(entries);
}

/**
 * Reads all pages of a rollout's progress. Resolves to undefined if the coordinator no longer knows
 * the rollout.
 */
export async function readProgress(
  requests: Pick<EngineRequests, 'progress'>,
  { rollout, coordinator }: RolloutRef,
): Promise<Progress | undefined> {
  const first = await requests.progress({ rollout, coordinator, offset: 0 });
  if (first === null) return undefined;
  const nodes = [...first.nodes];
  while (nodes.length < first.nodeCount) {
    const page = await requests.progress({ rollout, coordinator, offset: nodes.length });
    if (!page?.nodes.length) return undefined;
    nodes.push(...page.nodes);
  }
  return { ...first, nodes };
}

/**
 * Reads the status of one resource, or of all resources, on every node. `request` is
 * `requests.status` or `requests.statusWithOutput`.
 */
export async function readStatus(
  request: EngineRequests['status'],
  resource?: string,
): Promise<Status> {
  const status: Status = [];
  let after: string | undefined;
  do {
    const page = await request({ resource, after });
    status.push(...page.resources);
    after = page.next;
  } while (after !== undefined);
  return status;
}

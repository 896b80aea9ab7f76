// See docs/internals/protocol/rollouts.md, "First releases".

import type { NodeParts } from '../executor/executors.js';
import { clipReason } from '../protocol/limits.js';

/**
 * Describes anything that this plugin still has to install on this node before another plugin can
 * start the service for the first time.
 */
export async function missingFor(parts: NodeParts, service: string): Promise<string | undefined> {
  const { host, antiEntropy } = parts;
  const known = await lackingResource(parts, service);
  if (known !== undefined) return known;
  if (await antiEntropy.catchUp()) return lackingResource(parts, service);
  return `waiting for the plugin ${host.kind.plugin} to reach another member and check for resources that ${service} needs`;
}

async function lackingResource(
  { host, store, executors }: NodeParts,
  service: string,
): Promise<string | undefined> {
  if (store.problem !== undefined) return clipReason(store.problem);
  executors.openExpected();
  const isNeeded = (name: string) => host.resource(name)?.service === service;
  const lacking = executors.all.find((executor) => {
    const { name, desired } = executor;
    if (!isNeeded(name)) return false;
    return desired !== undefined && !executor.has(desired);
  });
  if (lacking === undefined) return executors.waitForRejected(isNeeded);
  const problem = lacking.stateProblem ?? lacking.failureText ?? (await executors.refusal(lacking));
  return clipReason(`waiting for ${lacking.name}${problem === undefined ? '' : `: ${problem}`}`);
}

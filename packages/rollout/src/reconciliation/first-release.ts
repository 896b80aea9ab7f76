// See docs/internals/protocol/rollouts.md, "First releases".

import type { NodeParts } from '../executor/executors.js';
import { awaitedVersionText } from '../node-plan/activation.js';
import { has } from '../node-plan/facts.js';
import { failureTextOf } from '../node-plan/status.js';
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
  const lacking = executors.all.find(({ name, facts }) => {
    const { desired } = facts.specs;
    return isNeeded(name) && desired !== undefined && !has(facts, desired);
  });
  if (lacking === undefined) {
    const rejected = store.rejectedVersion(isNeeded);
    return rejected && awaitedVersionText(rejected);
  }
  const { facts } = lacking;
  const problem = facts.stateProblem ?? failureTextOf(facts) ?? (await lacking.refusal());
  return clipReason(`waiting for ${lacking.name}${problem === undefined ? '' : `: ${problem}`}`);
}

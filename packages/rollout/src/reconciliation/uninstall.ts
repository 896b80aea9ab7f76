import { reasonOf } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import type { NodeParts } from '../executor/executors.js';
import { scopeOf } from '../leases/keys.js';
import { isIdle } from '../node-plan/facts.js';
import type { HistoryEntry } from '../protocol/history.js';
import { clipReason, sampleOf } from '../protocol/limits.js';

/** How long an uninstall waits for other work on the service. */
const waitLimitMs = 60_000;
const pollMs = 250;

/** See `Rollouts.uninstall`. */
export async function uninstall(
  parts: NodeParts,
  name: string,
  { by, deletesData }: { readonly by: string; readonly deletesData: boolean },
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const { host, history, store } = parts;
  const beganMs = host.clockMs();
  const record = (outcome: Pick<HistoryEntry, 'result' | 'reason'>) =>
    history.add({
      id: host.newId(),
      resource: name,
      action: deletesData ? 'purge' : 'remove',
      by: by || (store.lastForget(name)?.by ?? ''),
      coordinator: host.self.name,
      beganMs,
      endedMs: host.clockMs(),
      nodes: sampleOf([host.self.name]),
      ...outcome,
    });
  try {
    await uninstallWhenIdle(parts, name, work);
  } catch (error) {
    await record({ result: 'failed', reason: clipReason(reasonOf(error)) });
    throw error;
  }
  await record({ result: 'succeeded' });
}

async function uninstallWhenIdle(
  { host, executors, antiEntropy }: NodeParts,
  name: string,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const resource = host.resource(name);
  if (resource === undefined) throw new TserfError('NOT_FOUND', host.whyMissing(name));
  const executor = executors.open(name);
  const { keys } = scopeOf(host, name, resource.service === undefined ? [] : [resource.service]);
  // Sync first, since this node may have missed the `forget` or a later rollout.
  await antiEntropy.sync();
  for (const untilMs = host.nowMs() + waitLimitMs; ; await host.pause(pollMs)) {
    const { facts } = executor;
    const { desired } = facts.specs;
    if (desired !== undefined)
      throw new TserfError(
        'CONFLICT',
        `${name} ${desired.version} is still the desired state on this node`,
      );
    const own = isIdle(facts) ? undefined : `a change of ${name}`;
    const obstacle = host.leases.holderOf(keys)?.description ?? own;
    if (obstacle === undefined) return executor.own.uninstall(work);
    if (host.nowMs() > untilMs) throw new TserfError('BUSY', `${obstacle} is still in progress`);
  }
}

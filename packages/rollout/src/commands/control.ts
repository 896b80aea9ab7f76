import { shellWord } from '@tserf/agent/plugin';
import {
  CommandError,
  type FlagTable,
  type Result,
  type RpcClient,
  showText,
  showValue,
  text,
} from '@tserf/command';
import { countNodes } from '@tserf/command/experimental';
import { ownerOf } from '../protocol/auxiliary.js';
import type { ControlVerb } from '../protocol/control.js';
import type { RolloutKind } from '../protocol/kind.js';
import type { NodeSample } from '../protocol/limits.js';
import type { RolloutRef } from '../protocol/status.js';
import { shortId } from './progress-text.js';
import { askNodeStatuses } from './status.js';

export const rolloutFlag = {
  rollout: text('ID', 'The ID of the rollout, as shown by status. Default: the running rollout.'),
} satisfies FlagTable;

export const controlTexts = {
  promote: {
    description:
      'Resumes a rollout that was paused by -pause-after-canary, and follows it until it finishes. The canaries are checked again first.',
    example: 'Roll out to the remaining nodes.',
    failure: 'Error promoting',
  },
  cancel: {
    description:
      'Stops a running or paused rollout, and rolls the changed nodes back to their previous version. Running hooks are killed, except a migration and the hooks of a rollback. Exits with 0 if all of them were rolled back.',
    example: 'Undo the running rollout.',
    failure: 'Error canceling',
  },
  unlock: {
    description:
      'Revokes the leases of a rollout, even if its coordinator is unresponsive. Running hooks are killed as by cancel, and the nodes then return to the desired state. Use cancel instead if possible. The leases of a dead coordinator expire automatically after 30 seconds.',
    example: 'Release the nodes held by a stuck rollout.',
    failure: 'Error unlocking',
  },
} as const satisfies Record<ControlVerb, object>;

/**
 * Finds the running rollout of a resource or, if there is none, of one of its auxiliary resources.
 * `id` is a prefix of the rollout's ID.
 */
export async function findRollout(
  client: RpcClient,
  kind: RolloutKind,
  request: {
    readonly verb: ControlVerb;
    readonly resource: string;
    readonly id?: string | undefined;
  },
): Promise<{ resource: string; rollout: RolloutRef }> {
  const { verb, resource, id = '' } = request;
  const nodes = await askNodeStatuses(client, kind, resource);
  const leases = nodes.flatMap(({ leasedTo }) => leasedTo ?? []);
  const running = [...new Map(leases.map((each) => [each.rollout, each])).values()];
  const [match, another] = running.filter(({ rollout }) => rollout.startsWith(id));
  if (match !== undefined && another === undefined) return { resource, rollout: match };
  if (running.length === 0) {
    const related = nodes.flatMap(({ relatedRollout }) => relatedRollout ?? []);
    const auxiliary = related.find(
      (each) => each.command === kind.command && ownerOf(kind, each.resource) === resource,
    );
    if (auxiliary !== undefined)
      return findRollout(client, kind, { ...request, resource: auxiliary.resource });
    const [other] = related;
    const hint =
      other === undefined
        ? ''
        : `, but one of ${other.resource} holds its service: run "tserf ${other.command} ${verb} ${shellWord(other.resource)}"`;
    throw new CommandError(showValue(`no rollout of ${resource} is running${hint}`));
  }
  const ids = running.map(({ rollout, coordinator }) => `${shortId(rollout)} on ${coordinator}`);
  throw new CommandError(
    match === undefined
      ? `the rollout ${id} is not running (running: ${ids.join(', ')})`
      : `several rollouts of ${resource} are running: choose one with -rollout (${ids.join(', ')})`,
  );
}

export function unlockResult(
  resource: string,
  { rollout, coordinator }: RolloutRef,
  { nodes, refusal }: { readonly nodes: NodeSample; readonly refusal?: string | undefined },
): Result {
  const summary = `Unlocked the rollout ${shortId(rollout)} of ${showValue(resource)} on ${countNodes(nodes.count)}`;
  return {
    text: refusal === undefined ? summary : `${summary}, but not everywhere: ${showText(refusal)}`,
    json: { resource, id: rollout, coordinator, node_count: nodes.count, refusal: refusal ?? null },
    exitCode: refusal === undefined ? 0 : 1,
  };
}

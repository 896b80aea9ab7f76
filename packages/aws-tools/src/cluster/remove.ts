import { DeleteAutoScalingGroupCommand } from '@aws-sdk/client-auto-scaling';
import { ReleaseAddressCommand } from '@aws-sdk/client-ec2';
import { doStep, numberSteps, type OperationOptions } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { retryWhile } from '../api/change.js';
import type { Aws } from '../api/client.js';
import { removeKeyPair } from '../compute/key-pairs.js';
import { changeInstances } from '../instances/change.js';
import { waitForInstances } from '../instances/wait.js';
import { removeGroup, removeRule } from '../sg/change-group.js';
import type { ClusterParts } from './find.js';

export interface RemoveOptions extends OperationOptions {
  /** How long to wait for the instances to terminate. Defaults to 10 minutes. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Terminates or deletes all resources of a cluster. An interrupted call can safely be repeated.
 * Rejects with `OperationError`.
 */
export async function removeClusterParts(
  aws: Pick<Aws, 'ec2' | 'autoScaling'>,
  { scalingGroups, instances, addresses, keys, securityGroups }: ClusterParts,
  options: RemoveOptions = {},
): Promise<void> {
  const { ec2, autoScaling } = aws;
  const ids = instances.map(({ id }) => id);
  // Collect the rules that reference other groups. They have to be removed first, because AWS won't
  // delete a group that is still referenced.
  const links = securityGroups
    .flatMap(({ rules }) => rules)
    .filter(({ groupId, peer }) => peer.type === 'group' && peer.id !== groupId);
  const others = [scalingGroups, addresses, keys, links, securityGroups].flat().length;
  const steps = numberSteps(options, others + (ids.length > 0 ? 1 : 0));
  const remove = (step: string, name: string, send: () => Promise<unknown>) =>
    doStep(steps, step, name, () => send().catch(ignoreMissing));

  // Delete Auto Scaling groups first, or they would replace the terminated instances.
  for (const { name } of scalingGroups) {
    const group = { AutoScalingGroupName: name, ForceDelete: true };
    await remove('delete', name, () => autoScaling.send(new DeleteAutoScalingGroupCommand(group)));
  }
  if (ids.length > 0) {
    await doStep(steps, 'terminate', ids.join(', '), async () => {
      await changeInstances(aws, 'terminate', instances);
      await waitForInstances(aws, ids, 'terminated', options);
    });
  }
  for (const { id, address } of addresses) {
    const command = new ReleaseAddressCommand({ AllocationId: id });
    await remove('release', address, () => ec2.send(command));
  }
  for (const key of keys) await remove('delete', key.name, () => removeKeyPair(aws, key));
  for (const rule of links) await remove('delete', rule.id, () => removeRule(aws, rule));
  for (const group of securityGroups) {
    // Retry, because a group stays in use for a while after its last instance has terminated.
    await remove('delete', group.name, () =>
      retryWhile(isInUse, () => removeGroup(aws, group), options.signal),
    );
  }
}

const isInUse = ({ serviceCode }: { readonly serviceCode: string | undefined }) =>
  serviceCode === 'DependencyViolation';

/**
 * Ignores "not found" errors, because EC2 keeps listing some resources for a while after they have
 * been deleted.
 */
function ignoreMissing(error: unknown): void {
  if (toOperationError(error).code !== 'NOT_FOUND') throw error;
}

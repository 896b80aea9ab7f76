import {
  GetConsoleOutputCommand,
  StartInstancesCommand,
  StopInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { toOperationError } from '../api/aws-error.js';
import { type ChangeOptions, sendChange } from '../api/change.js';
import { type Aws, abortBy, chunksOf } from '../api/client.js';
import { type Instance, refuseEmptyId } from './instance.js';

type Send = (
  ec2: Aws['ec2'],
  input: { readonly InstanceIds: string[]; readonly DryRun?: true },
) => Promise<unknown>;

const requests = {
  start: (ec2, input) => ec2.send(new StartInstancesCommand(input)),
  stop: (ec2, input) => ec2.send(new StopInstancesCommand(input)),
  terminate: (ec2, input) => ec2.send(new TerminateInstancesCommand(input)),
} satisfies Record<string, Send>;

export type InstanceChange = keyof typeof requests;

/**
 * Starts, stops or terminates instances. Resolves once EC2 has accepted the request; use
 * {@link waitForInstances} to wait for the result. With `isDryRun`, only checks whether EC2 would
 * accept it. Rejects with `OperationError`.
 */
export async function changeInstances(
  { ec2 }: Pick<Aws, 'ec2'>,
  change: InstanceChange,
  instances: readonly Pick<Instance, 'id'>[],
  options: Pick<ChangeOptions, 'isDryRun'> = {},
): Promise<void> {
  const ids = instances.map(({ id }) => id);
  refuseEmptyId(ids);
  for (const InstanceIds of chunksOf(ids, 1000)) {
    await sendChange(options, (more) => requests[change](ec2, { InstanceIds, ...more }));
  }
}

/**
 * Returns an instance's console output, which is empty for the first few minutes after launch.
 * Rejects with `OperationError`.
 */
export async function consoleOutput(
  { ec2 }: Pick<Aws, 'ec2'>,
  { id }: Pick<Instance, 'id'>,
  signal?: AbortSignal,
): Promise<string> {
  refuseEmptyId([id]);
  const read = (Latest: boolean) =>
    ec2.send(new GetConsoleOutputCommand({ InstanceId: id, Latest }), abortBy(signal));
  const { Output = '' } = await read(true).catch((error) => {
    // Older instance types can't return the latest output, only what AWS buffered after boot.
    if (toOperationError(error).serviceCode !== 'UnsupportedOperation') throw error;
    return read(false);
  });
  return Buffer.from(Output, 'base64').toString('utf8');
}

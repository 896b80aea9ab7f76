import {
  GetConsoleOutputCommand,
  StartInstancesCommand,
  StopInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { toOperationError } from '../api/aws-error.js';
import { type ChangeOptions, sendChange } from '../api/change.js';
import { type Aws, abortBy, piecesOf } from '../api/client.js';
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
 * Starts, stops or terminates instances. Resolves when EC2 has accepted it, not when it is done. With `isDryRun`, EC2 only
 * checks whether it would. Rejects with `OperationError`.
 */
export async function changeInstances(
  { ec2 }: Pick<Aws, 'ec2'>,
  change: InstanceChange,
  instances: readonly Pick<Instance, 'id'>[],
  options: Pick<ChangeOptions, 'isDryRun'> = {},
): Promise<void> {
  const ids = instances.map(({ id }) => id);
  refuseEmptyId(ids);
  for (const InstanceIds of piecesOf(ids, 1000)) {
    await sendChange(options, (more) => requests[change](ec2, { InstanceIds, ...more }));
  }
}

/** What an instance has printed while it started, as far as EC2 has it; empty in its first minutes. Rejects with `OperationError`. */
export async function consoleOutput(
  { ec2 }: Pick<Aws, 'ec2'>,
  { id }: Pick<Instance, 'id'>,
  signal?: AbortSignal,
): Promise<string> {
  refuseEmptyId([id]);
  const read = (Latest: boolean) =>
    ec2.send(new GetConsoleOutputCommand({ InstanceId: id, Latest }), abortBy(signal));
  const { Output = '' } = await read(true).catch((error) => {
    // Older types of instances only have what AWS has saved after the start.
    if (toOperationError(error).serviceCode !== 'UnsupportedOperation') throw error;
    return read(false);
  });
  return Buffer.from(Output, 'base64').toString('utf8');
}

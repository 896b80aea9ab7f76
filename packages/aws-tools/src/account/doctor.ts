import { stat } from 'node:fs/promises';
import { CreateSecurityGroupCommand, DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import type { Check } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { dryRun } from '../api/change.js';
import { type Aws, abortBy } from '../api/client.js';
import { checkLaunch } from '../launch/launch.js';
import { planLaunch } from '../launch/plan.js';

export interface CheckOptions {
  readonly signal?: AbortSignal | undefined;
  /** A file with credentials, which nobody else should be able to read. */
  readonly credentialsFile?: string | undefined;
}

/** Checks credentials, region, clock and the most important permissions. Changes nothing. Rejects with `OperationError`. */
export async function checkAws(
  aws: Pick<Aws, 'ec2' | 'sts' | 'region'>,
  { signal, credentialsFile }: CheckOptions = {},
): Promise<readonly Check[]> {
  const { ec2, sts } = aws;
  const send = abortBy(signal);
  const region = await aws.region();
  const identify = new GetCallerIdentityCommand({});
  let place = '';
  // Read from the request, because the address may come from the environment or a file.
  identify.middlewareStack.add(
    (next) => (args) => {
      const { hostname, port } = args.request as { hostname: string; port?: number };
      place = port === undefined ? hostname : `${hostname}:${port}`;
      return next(args);
    },
    { step: 'build' },
  );
  const { Arn, Account } = await sts.send(identify, send);
  // The SDK notices a wrong clock by the answer, from five minutes on, and corrects its requests.
  const minutes = Math.round((sts.config.systemClockOffset ?? 0) / 60_000);

  const one = { cluster: 'tserf-doctor', count: 1, type: 't3.micro' };
  const group = { GroupName: 'tserf-doctor', Description: 'tserf doctor', DryRun: true };
  return [
    { isOk: true, text: `you are ${Arn} in account ${Account}` },
    { isOk: true, text: `region ${region} at ${place}` },
    minutes === 0
      ? { isOk: true, text: 'the clock of this machine is right' }
      : { isOk: false, text: `the clock of this machine is wrong by ${minutes} minutes` },
    ...(await checkCredentialsFile(credentialsFile)),
    await tryOut('list instances', () =>
      ec2.send(new DescribeInstancesCommand({ DryRun: true }), send),
    ),
    await tryOut('make security groups', () =>
      ec2.send(new CreateSecurityGroupCommand(group), send),
    ),
    await tryOut('launch instances', async () =>
      checkLaunch(aws, await planLaunch(aws, one, 'tserf-doctor', signal), signal),
    ),
  ];
}

async function checkCredentialsFile(file: string | undefined): Promise<readonly Check[]> {
  const status = file === undefined ? undefined : await stat(file).catch(() => undefined);
  if (status === undefined || process.platform === 'win32') return [];
  if ((status.mode & 0o077) === 0) return [{ isOk: true, text: `only you can read ${file}` }];
  const text = `others can read your credentials in ${file}`;
  return [{ isOk: false, text, remedy: `chmod 600 ${file}` }];
}

async function tryOut(what: string, send: () => Promise<unknown>): Promise<Check> {
  try {
    await dryRun(send);
    return { isOk: true, text: `you can ${what}` };
  } catch (error) {
    const reason = toOperationError(error);
    if (reason.code === 'ABORTED' || reason.code === 'UNREACHABLE') throw reason;
    return { isOk: false, text: `you cannot ${what}: ${reason.message}`, remedy: reason.remedy };
  }
}

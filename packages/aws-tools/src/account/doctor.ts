import { stat } from 'node:fs/promises';
import { CreateSecurityGroupCommand, DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import type { Check } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { dryRun } from '../api/change.js';
import { type Aws, abortBy } from '../api/client.js';
import { credentialsFileOf } from '../config/setup.js';
import { checkLaunch } from '../launch/launch.js';
import { planLaunch } from '../launch/plan.js';

/**
 * Checks the credentials, region, clock and key permissions without changing anything.
 *
 * @throws {OperationError} If AWS is unreachable or rejects the credentials.
 */
export async function checkAws(
  aws: Pick<Aws, 'ec2' | 'sts' | 'region' | 'credentialsOrigin'>,
  signal?: AbortSignal,
): Promise<readonly Check[]> {
  const { ec2, sts } = aws;
  const send = abortBy(signal);
  const region = await aws.region();
  const identify = new GetCallerIdentityCommand({});
  let endpoint = '';
  // Take the endpoint from the request, because it may come from the environment or a config file.
  identify.middlewareStack.add(
    (next) => (args) => {
      const { hostname, port } = args.request as { hostname: string; port?: number };
      endpoint = port === undefined ? hostname : `${hostname}:${port}`;
      return next(args);
    },
    { step: 'build' },
  );
  const { Arn, Account } = await sts.send(identify, send);
  // The SDK detects clock skew of five minutes or more from the response and compensates for it.
  const minutes = Math.round((sts.config.systemClockOffset ?? 0) / 60_000);

  const trialLaunch = { cluster: 'tserf-doctor', count: 1, type: 't3.micro' };
  const group = { GroupName: 'tserf-doctor', Description: 'tserf doctor', DryRun: true };
  return [
    { isOk: true, text: `you are ${Arn} in account ${Account}` },
    { isOk: true, text: `the credentials are those of ${aws.credentialsOrigin}` },
    { isOk: true, text: `region ${region} at ${endpoint}` },
    minutes === 0
      ? { isOk: true, text: 'the system clock is in sync' }
      : { isOk: false, text: `the system clock is off by ${minutes} minutes` },
    ...(await checkCredentialsFile(credentialsFileOf(process.env))),
    await checkPermission('list instances', () =>
      ec2.send(new DescribeInstancesCommand({ DryRun: true }), send),
    ),
    await checkPermission('create security groups', () =>
      ec2.send(new CreateSecurityGroupCommand(group), send),
    ),
    await checkPermission('launch instances', async () =>
      checkLaunch(aws, await planLaunch(aws, trialLaunch, 'tserf-doctor', signal), signal),
    ),
  ];
}

async function checkCredentialsFile(file: string): Promise<readonly Check[]> {
  const status = await stat(file).catch(() => undefined);
  if (status === undefined || process.platform === 'win32') return [];
  if ((status.mode & 0o077) === 0) return [{ isOk: true, text: `only you can read ${file}` }];
  const text = `other users can read your credentials in ${file}`;
  return [{ isOk: false, text, remedy: `chmod 600 ${file}` }];
}

async function checkPermission(what: string, send: () => Promise<unknown>): Promise<Check> {
  try {
    await dryRun(send);
    return { isOk: true, text: `you can ${what}` };
  } catch (error) {
    const reason = toOperationError(error);
    if (reason.code === 'ABORTED' || reason.code === 'UNREACHABLE') throw reason;
    return { isOk: false, text: `you cannot ${what}: ${reason.message}`, remedy: reason.remedy };
  }
}

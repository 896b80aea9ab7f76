import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { toOperationError } from '../api/aws-error.js';
import { type Aws, abortBy } from '../api/client.js';

/**
 * Returns a sentence that names the account, the region and the caller. Asking needs no permission,
 * but a private network may reach EC2 and not STS, so a failure is only part of the sentence.
 *
 * @throws {OperationError} If there is no region or no credentials, or `signal` is aborted.
 */
export async function describeAccount(
  aws: Pick<Aws, 'sts' | 'region' | 'credentialsOrigin'>,
  signal?: AbortSignal,
): Promise<string> {
  const region = await aws.region();
  await aws.sts.config.credentials();
  try {
    const { Account, Arn } = await aws.sts.send(new GetCallerIdentityCommand({}), abortBy(signal));
    return `Account ${Account}, region ${region}, as ${Arn}`;
  } catch (error) {
    const reason = toOperationError(error);
    if (reason.code === 'ABORTED') throw reason;
    return `Unknown account, region ${region}, with the credentials of ${aws.credentialsOrigin}: ${reason.message}`;
  }
}

import type { EC2Client } from '@aws-sdk/client-ec2';
import { type Aws, connectAws } from '../src/index.js';

/** Handles a request by returning its output, or by throwing an SDK-style error. */
type Answer = (input: Readonly<Record<string, unknown>>) => object;

/** Creates fake clients. `answers` has a handler for each command, such as `DescribeInstances`. */
export function fakeAws(answers: Readonly<Record<string, Answer>>): Aws {
  const aws = connectAws({ region: 'eu-central-1' });
  for (const client of [aws.ec2, aws.autoScaling, aws.quotas] as Pick<
    EC2Client,
    'middlewareStack'
  >[]) {
    client.middlewareStack.add(
      (_next, { commandName = '' }) =>
        async ({ input }) => {
          const answer = answers[commandName.replace(/Command$/, '')];
          if (answer === undefined) throw new Error(`unexpected ${commandName}`);
          return { response: {}, output: { $metadata: {}, ...answer(input as never) } };
        },
      { step: 'initialize', priority: 'low', name: 'fakeAnswers' },
    );
  }
  return aws;
}

/** Creates the error that the AWS SDK throws for an error response. */
export function refusal(name: string, message = 'The reason.', httpStatusCode = 400): Error {
  return Object.assign(new Error(message), { name, $metadata: { httpStatusCode } });
}

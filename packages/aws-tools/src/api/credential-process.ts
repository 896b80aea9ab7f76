import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { errorCode, OperationError } from '@tserf/core/internal';
import { split } from 'shlex';
import * as z from 'zod';
import type { AwsCredentials } from '../config/credential-source.js';

const outputSchema = z.object({
  Version: z.literal(1),
  AccessKeyId: z.string(),
  SecretAccessKey: z.string(),
  SessionToken: z.string().nullish(),
  Expiration: z.string().pipe(z.coerce.date()).nullish(),
});

/**
 * Runs the `credential_process` of a profile. As with the AWS CLI, it can read a password from
 * standard input, for which it would wait forever with the SDK's provider. Errors quote neither the
 * command nor its output, which may contain secrets.
 */
export async function runCredentialProcess(
  command: string,
  stop: AbortSignal | undefined,
): Promise<AwsCredentials> {
  const failed = (problem: string) =>
    new OperationError('FAILED', `its credential_process ${problem}`, {
      remedy: 'run that command yourself to see why',
    });
  const { output, status, signal } = await run(command, stop).catch((error) => {
    throw failed(`cannot be started: ${errorCode(error) ?? 'its quotes are unbalanced'}`);
  });
  if (status !== 0) throw failed(`ended with ${signal ?? `exit status ${status}`}`);
  let parsed: z.output<typeof outputSchema>;
  try {
    parsed = outputSchema.parse(JSON.parse(output));
  } catch {
    throw failed('did not print credentials as JSON of version 1');
  }
  const { SessionToken: sessionToken, Expiration: expiration } = parsed;
  if (expiration && expiration.getTime() < Date.now()) throw failed('printed expired credentials');
  return {
    accessKeyId: parsed.AccessKeyId,
    secretAccessKey: parsed.SecretAccessKey,
    ...(sessionToken && { sessionToken }),
    ...(expiration && { expiration }),
  };
}

/** The AWS CLI uses no shell, so `$NAME` stays as it is. Windows splits a command line itself. */
async function run(command: string, stop: AbortSignal | undefined) {
  const shell = process.platform === 'win32';
  const [program = '', ...args] = shell ? [command] : split(command);
  const child = spawn(program, args, { shell, stdio: ['inherit', 'pipe', 'ignore'], signal: stop });
  try {
    const [output, [status, signal]] = await Promise.all([
      text(child.stdout),
      once(child, 'close'),
    ]);
    return { output, status, signal };
  } finally {
    // After an abort, its own children may keep the pipe open.
    child.stdout.destroy();
  }
}

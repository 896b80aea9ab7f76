import type { Command, CommandContext } from '@tserf/command';
import {
  commonFlags,
  type FlagTable,
  formatFlag,
  type Io,
  integer,
  printLine,
  showText,
  text,
} from '@tserf/command';
import type { SharedFlagsDefinition } from '@tserf/command/experimental';
import { askHidden, defineCommandWithSharedFlags } from '@tserf/command/experimental';
import { runOperation } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import type { Aws } from '../../api/client.js';

/** Flags shared by all commands that call AWS. None of them takes a secret. */
const awsFlags = commonFlags({
  region: text(
    'REGION',
    'The AWS region, such as eu-central-1. Default: $AWS_REGION, $AWS_DEFAULT_REGION, the region of your profile, or that of this EC2 instance.',
  ),
  profile: text(
    'NAME',
    'A profile from your AWS configuration. Default: the keys in the environment, $AWS_PROFILE or $AWS_DEFAULT_PROFILE.',
  ),
  'endpoint-url': text('URL', 'Override the URL of the AWS API, for example to use an emulator.'),
  'max-attempts': integer(
    'N',
    'Maximum number of attempts for a throttled or failed AWS request.',
    5,
  ),
  ...formatFlag,
});

type Tools = typeof import('./tools.js');

/** The context passed to a command that calls AWS. */
export interface AwsSession {
  readonly tools: Tools;
  readonly aws: Aws;
  /** Prints the account and the region. A command does so before it destroys anything. */
  nameAccount(): Promise<void>;
  /** Aborted by SIGINT and SIGTERM. */
  readonly signal: AbortSignal;
}

/** Defines a command that calls AWS. See `runOperation` for signal and error handling. */
export function defineAwsCommand<const T extends FlagTable>(
  definition: SharedFlagsDefinition<T, typeof awsFlags, AwsSession>,
): Command {
  return defineCommandWithSharedFlags(definition, awsFlags, (context) =>
    runOperation(context, '"tserf aws ls" shows the remaining instances.', async (signal) =>
      definition.run(context, await connect(context, signal)),
    ),
  );
}

async function connect(
  { flags, io }: CommandContext<typeof awsFlags>,
  signal: AbortSignal,
): Promise<AwsSession> {
  refuseEmptyFlags(flags);
  // Help and completion don't need the AWS SDK, which is slow to load.
  const tools = await import('./tools.js');
  const aws = tools.connectAws({
    region: flags.region,
    profile: flags.profile,
    endpoint: flags['endpoint-url'],
    maxAttempts: flags['max-attempts'],
    // A question that nobody sees would look like a hang.
    askMfaCode:
      io.onKey && io.stderr.isTTY ? (device) => askMfaCode(io, device, signal) : undefined,
    signal,
  });
  const nameAccount = async () =>
    printLine(io.stderr, showText(await tools.describeAccount(aws, signal)));
  return { tools, aws, nameAccount, signal };
}

async function askMfaCode(io: Io, device: string, signal: AbortSignal): Promise<string> {
  const code = await askHidden(io, `MFA code for ${showText(device)}: `, signal);
  if (code === undefined) throw new OperationError('ABORTED', 'interrupted');
  // Authenticator apps show the code in two groups.
  const digits = code.replaceAll(' ', '');
  if (/^\d{6}$/.test(digits)) return digits;
  throw new OperationError('INVALID', 'an MFA code has six digits');
}

/**
 * Rejects empty flag values, so that an unset variable in a script can't silently select a
 * different region, group or key.
 */
function refuseEmptyFlags(flags: Readonly<Record<string, unknown>>): void {
  for (const [name, value] of Object.entries(flags)) {
    if ([value].flat().includes('')) throw new OperationError('INVALID', `-${name} is empty`);
  }
}

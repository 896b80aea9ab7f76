import type { Command, CommandContext } from '@tserf/command';
import { commonFlags, type FlagTable, formatFlag, integer, text } from '@tserf/command';
import type { SharedFlagsDefinition } from '@tserf/command/experimental';
import { defineCommandWithSharedFlags } from '@tserf/command/experimental';
import { runOperation } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import type { Aws } from '../../index.js';

/** Flags shared by all commands that call AWS. None of them takes a secret. */
const awsFlags = commonFlags({
  region: text(
    'REGION',
    'The AWS region, such as eu-central-1. Default: $AWS_REGION, $AWS_DEFAULT_REGION, or the region of your profile.',
  ),
  profile: text('NAME', 'A profile from your AWS configuration. Default: $AWS_PROFILE.'),
  'endpoint-url': text('URL', 'Override the URL of the AWS API, for example to use an emulator.'),
  'max-attempts': integer(
    'N',
    'Maximum number of attempts for a throttled or failed AWS request.',
    5,
  ),
  ...formatFlag,
});

type Tools = typeof import('../../index.js');

/** The context passed to a command that calls AWS. */
export interface AwsSession {
  readonly tools: Tools;
  readonly aws: Aws;
  /** Creates equivalent clients for another region. */
  inRegion(region: string): Aws;
  /** Aborted by SIGINT and SIGTERM. */
  readonly signal: AbortSignal;
}

/** Defines a command that calls AWS. See `runOperation` for signal and error handling. */
export function defineAwsCommand<const T extends FlagTable>(
  definition: SharedFlagsDefinition<T, typeof awsFlags, AwsSession>,
): Command {
  return defineCommandWithSharedFlags(definition, awsFlags, (context) =>
    runOperation(context, '"tserf aws ls" shows the remaining instances.', async (signal) =>
      definition.run(context, { ...(await connect(context)), signal }),
    ),
  );
}

async function connect({ flags, io }: CommandContext<typeof awsFlags>) {
  refuseEmptyFlags(flags);
  const tools = await loadAwsTools();
  const { AWS_PROFILE, AWS_REGION, AWS_DEFAULT_REGION } = io.env as Record<string, string>;
  const profile = flags.profile ?? (AWS_PROFILE || undefined);
  // The SDK only uses a profile's endpoint if the profile is selected through this variable.
  if (profile !== undefined) process.env['AWS_PROFILE'] = profile;
  const inRegion = (region: string | undefined) =>
    tools.connectAws({
      region,
      profile,
      endpoint: flags['endpoint-url'],
      maxAttempts: flags['max-attempts'],
    });
  const aws = inRegion(flags.region ?? (AWS_REGION || AWS_DEFAULT_REGION || undefined));
  return { tools, aws, inRegion };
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

/** Loads the library and the AWS SDK lazily, because help and completion don't need them. */
export function loadAwsTools(): Promise<Tools> {
  // Suppress the deprecation warning that the AWS SDK prints on Node.js 20.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  return import('../../index.js');
}

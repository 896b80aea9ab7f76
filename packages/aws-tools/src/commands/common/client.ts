import type { Command, CommandContext, SharedFlagsDefinition } from '@tserf/command';
import {
  defineCommandWithSharedFlags,
  type FlagTable,
  formatFlag,
  integer,
  text,
} from '@tserf/command';
import { runOperation } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import type { Aws } from '../../index.js';

/** The flags of every command that talks to AWS. No flag takes a secret. */
const awsFlags = {
  region: text(
    'REGION',
    'The region, such as eu-central-1. Default: $AWS_REGION, $AWS_DEFAULT_REGION, else that of your profile.',
  ),
  profile: text('NAME', 'A profile of your AWS configuration. Default: $AWS_PROFILE.'),
  'endpoint-url': text('URL', 'Another address of the AWS API, such as that of an emulator.'),
  'max-attempts': integer('N', 'How often to send a request that AWS throttles or that fails.', 5),
  ...formatFlag,
} satisfies FlagTable;

type Tools = typeof import('../../index.js');

/** What a command with AWS works with. */
export interface AwsSession {
  readonly tools: Tools;
  readonly aws: Aws;
  /** The same clients for another region. */
  inRegion(region: string): Aws;
  /** Aborted by SIGINT and SIGTERM. */
  readonly signal: AbortSignal;
}

/** Makes a command that talks to AWS. It runs as `runOperation` says. */
export function defineAwsCommand<const T extends FlagTable>(
  definition: SharedFlagsDefinition<T, typeof awsFlags, AwsSession>,
): Command {
  return defineCommandWithSharedFlags(definition, awsFlags, (context) =>
    runOperation(context, '"tserf aws ls" shows what is left.', async (signal) =>
      definition.run(context, { ...(await connect(context)), signal }),
    ),
  );
}

/** Creates the clients. */
async function connect({ flags, io }: CommandContext<typeof awsFlags>) {
  refuseEmptyFlags(flags);
  const tools = await loadAwsTools();
  const { AWS_PROFILE, AWS_REGION, AWS_DEFAULT_REGION } = io.env as Record<string, string>;
  const profile = flags.profile ?? (AWS_PROFILE || undefined);
  // The SDK reads the endpoint of a profile only if this variable names the profile.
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

/** A variable of a script that is empty by mistake must not choose another region, group or key. */
function refuseEmptyFlags(flags: Readonly<Record<string, unknown>>): void {
  for (const [name, value] of Object.entries(flags)) {
    if ([value].flat().includes('')) throw new OperationError('INVALID', `-${name} is empty`);
  }
}

/** Loads the library and the AWS SDK when a command runs. Help and completion do not need them. */
export function loadAwsTools(): Promise<Tools> {
  // On Node.js 20, the AWS SDK would announce in every command that its next versions need a newer one.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  return import('../../index.js');
}

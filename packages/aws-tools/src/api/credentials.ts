import { readFile } from 'node:fs/promises';
import {
  fromHttp,
  fromInstanceMetadata,
  fromLoginCredentials,
  fromSSO,
  fromTemporaryCredentials,
  fromWebToken,
} from '@aws-sdk/credential-providers';
import { OperationError, shellWord, throwIfAborted } from '@tserf/core/internal';
import type { AwsCredentials, CredentialSource, RoleSource } from '../config/credential-source.js';
import type { Setup } from '../config/setup.js';
import { toOperationError } from './aws-error.js';
import { runCredentialProcess } from './credential-process.js';

export interface CredentialContext {
  readonly setup: Setup;
  readonly askMfaCode: ((device: string) => Promise<string>) | undefined;
  readonly signal: AbortSignal | undefined;
  region(): Promise<string>;
  /** Returns the options for a client of a service that issues credentials. */
  clientConfig(service: 'sts' | 'sso' | 'signin'): object;
}

/** Temporary credentials are renewed this long before they expire. */
const renewalMs = 60_000;

/**
 * Returns a provider for all clients to share. It fetches credentials when they are first needed,
 * and again when they expire. It rejects with `OperationError`.
 */
export function credentialProvider(
  source: CredentialSource,
  context: CredentialContext,
): () => Promise<AwsCredentials> {
  let current: Promise<AwsCredentials> | undefined;
  let renewAtMs = 0;
  const fetchAndKeep = async () => {
    renewAtMs = Number.POSITIVE_INFINITY;
    try {
      const credentials = await fetchCredentials(source, context);
      if (credentials.expiration) renewAtMs = credentials.expiration.getTime() - renewalMs;
      return credentials;
    } catch (error) {
      // Otherwise, each of a command's requests would ask for another code.
      if (!needsMfa(source)) renewAtMs = 0;
      throw error;
    }
  };
  return () => {
    if (current === undefined || Date.now() >= renewAtMs) current = fetchAndKeep();
    return current;
  };
}

function needsMfa(source: CredentialSource): boolean {
  return source.type === 'role' && (source.mfaSerial !== undefined || needsMfa(source.source));
}

async function fetchCredentials(
  source: CredentialSource,
  context: CredentialContext,
): Promise<AwsCredentials> {
  const { setup, region, clientConfig } = context;
  const files = {
    configFilepath: setup.configFile,
    filepath: setup.credentialsFile,
    ignoreCache: true,
  };
  const fail = (error: unknown): never => {
    throw failure(source, error);
  };
  switch (source.type) {
    case 'keys':
      return source.keys;
    case 'role':
      return assumeRole(source, context);
    case 'web-identity':
      return fromWebToken({
        roleArn: source.arn,
        roleSessionName: source.sessionName ?? newSessionName(),
        webIdentityToken: await readFile(source.tokenFile, 'utf8').catch(fail),
        clientConfig: { ...clientConfig('sts'), region: await region() },
      })().catch(fail);
    case 'sso': {
      const options = { ...files, profile: source.profile, clientConfig: clientConfig('sso') };
      return fromSSO(options)().catch(fail);
    }
    case 'login':
      return fromLoginCredentials({
        ...files,
        profile: source.profile,
        clientConfig: { ...clientConfig('signin'), region: await region() },
      })().catch(fail);
    case 'process':
      return runCredentialProcess(source.command, context.signal).catch((error) => {
        throwIfAborted(context.signal);
        return fail(error);
      });
    case 'container':
      // `fromHttp` itself throws if it doesn't accept the URL.
      return (async () => fromHttp({})())().catch(fail);
    case 'instance':
      return instanceCredentials(setup);
  }
}

async function assumeRole(
  role: RoleSource & CredentialSource,
  context: CredentialContext,
): Promise<AwsCredentials> {
  // Whatever else can fail comes before the question.
  const region = await context.region();
  const masterCredentials = await fetchCredentials(role.source, context);
  const code = await mfaCodeFor(role, context);
  const assume = fromTemporaryCredentials({
    masterCredentials,
    clientConfig: { ...context.clientConfig('sts'), region },
    params: {
      RoleArn: role.arn,
      RoleSessionName: role.sessionName ?? newSessionName(),
      ExternalId: role.externalId,
      DurationSeconds: role.durationSeconds,
      SerialNumber: role.mfaSerial,
    },
    mfaCodeProvider: async () => code,
  });
  return assume().catch((error) => {
    throw failure(role, error);
  });
}

async function mfaCodeFor(
  { mfaSerial, origin }: RoleSource & CredentialSource,
  { askMfaCode, setup }: CredentialContext,
): Promise<string> {
  if (mfaSerial === undefined) return '';
  if (askMfaCode !== undefined) return askMfaCode(mfaSerial);
  const name = shellWord(setup.profile.name);
  const exporting = `eval "$(aws configure export-credentials --profile ${name} --format env)"`;
  const selecting = setup.isProfileGiven
    ? `, and then set AWS_PROFILE=${name} instead of passing the profile`
    : '';
  throw new OperationError('UNREACHABLE', `cannot ask for the MFA code that ${origin} needs`, {
    remedy: `in a terminal, run ${exporting}${selecting}`,
  });
}

/** The instance's role is also the last resort, so its absence means that nothing is set up. */
async function instanceCredentials(setup: Setup): Promise<AwsCredentials> {
  const { env, profile } = setup;
  const missing = (problem: string, cause?: unknown) =>
    new OperationError(
      'UNREACHABLE',
      `no AWS credentials: the profile "${profile.name}" has none, and ${problem}`,
      { cause, remedy: 'run "aws configure", choose a profile, or give the instance a role' },
    );
  if (env['AWS_EC2_METADATA_DISABLED']?.toLowerCase() === 'true')
    throw missing('AWS_EC2_METADATA_DISABLED is set');
  refuseOtherMetadataService(setup);
  return fromInstanceMetadata()().catch((error) => {
    throw missing('this is not an EC2 instance with a role', error);
  });
}

/** The SDK takes the service's address from the profile that `AWS_PROFILE` names, and no other. */
function refuseOtherMetadataService({ env, profile, profiles }: Setup): void {
  const ofSdk = profiles.get(env['AWS_PROFILE'] || 'default');
  for (const key of ['ec2_metadata_service_endpoint', 'ec2_metadata_service_endpoint_mode']) {
    if (env[`AWS_${key.toUpperCase()}`]) return;
    if (profile.settings.get(key) === ofSdk?.settings.get(key)) continue;
    const text = `the AWS SDK cannot use the ${key} of the profile "${profile.name}"`;
    const remedy = `set AWS_PROFILE=${shellWord(profile.name)}`;
    throw new OperationError('INVALID', text, { remedy });
  }
}

function failure(source: CredentialSource, error: unknown): OperationError {
  const reason = toOperationError(error);
  // The SDK's providers may append details for developers.
  const problem = (reason.message.split('\n')[0] ?? '').replace(/\.$/, '');
  const text = `cannot get the credentials of ${source.origin}: ${problem}`;
  const { serviceCode } = reason;
  const remedy = remedyFor(source, reason);
  return new OperationError('UNREACHABLE', text, { cause: error, serviceCode, remedy });
}

function remedyFor(source: CredentialSource, reason: OperationError): string | undefined {
  switch (source.type) {
    case 'sso':
      return `if you are not signed in, run "aws sso login --profile ${source.profile}"`;
    case 'login':
      return `if you are not signed in, run "aws login --profile ${source.profile}"`;
    default:
      // The usual remedy for this error is about the permissions of tserf's own requests.
      return reason.serviceCode === 'AccessDenied' ? undefined : reason.remedy;
  }
}

const newSessionName = () => `tserf-${Date.now()}`;

import { OperationError } from '@tserf/core/internal';
import type { Section } from './parse-ini.js';
import { type Environment, type Profile, pathOf, readIfPossible, type Setup } from './setup.js';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** Where credentials come from. `origin` completes the phrase "the credentials of …". */
export type CredentialSource = { readonly origin: string } & (
  | { readonly type: 'keys'; readonly keys: AwsCredentials }
  | RoleSource
  | {
      readonly type: 'web-identity';
      readonly arn: string;
      readonly tokenFile: string;
      readonly sessionName: string | undefined;
    }
  | { readonly type: 'sso' | 'login'; readonly profile: string }
  | { readonly type: 'process'; readonly command: string }
  | { readonly type: 'container' }
  | { readonly type: 'instance' }
);

export interface RoleSource {
  readonly type: 'role';
  readonly arn: string;
  readonly sessionName: string | undefined;
  readonly externalId: string | undefined;
  readonly durationSeconds: number | undefined;
  readonly mfaSerial: string | undefined;
  /** The identity that assumes the role. */
  readonly source: CredentialSource;
}

const container = { type: 'container', origin: "this container's role" } as const;
const instance = { type: 'instance', origin: "this EC2 instance's role" } as const;

/**
 * Chooses the one source that the AWS CLI would use. The SDK's default chain has another order, and
 * goes on to the next identity if a source is incomplete or fails.
 *
 * @throws {OperationError} With code `INVALID` if that source is misconfigured or not supported.
 */
export function chooseSource(setup: Setup): CredentialSource {
  const { profile } = setup;
  const env = setup.isProfileGiven ? {} : setup.env;
  return (
    environmentKeys(env) ??
    (isRole(profile) ? roleSource(setup, profile, []) : profileSource(profile, env)) ??
    machineSource(setup)
  );
}

function environmentKeys(env: Environment): CredentialSource | undefined {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (!accessKeyId) return undefined;
  if (!secretAccessKey) throw invalid('AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not');
  const sessionToken = env['AWS_SECURITY_TOKEN'] || env['AWS_SESSION_TOKEN'];
  const keys = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  return { type: 'keys', origin: 'the environment (AWS_ACCESS_KEY_ID)', keys };
}

function isRole({ settings }: Profile): boolean {
  return settings.has('role_arn') && !settings.has('web_identity_token_file');
}

/** `visited` names the profiles that lead to this one. */
function roleSource(setup: Setup, profile: Profile, visited: readonly string[]): CredentialSource {
  const { name, settings } = profile;
  const duration = settings.get('duration_seconds');
  if (duration !== undefined && !/^\d+$/.test(duration))
    throw invalid(`the duration_seconds of ${originOf(profile)} is not a number`);
  if (settings.has('source_profile') === settings.has('credential_source')) {
    const needed = 'exactly one of source_profile and credential_source';
    throw invalid(`${originOf(profile)} has a role_arn, so it needs ${needed}`);
  }
  return {
    type: 'role',
    origin: originOf(profile),
    arn: settings.get('role_arn') ?? '',
    sessionName: settings.get('role_session_name'),
    externalId: settings.get('external_id'),
    durationSeconds: duration === undefined ? undefined : Number(duration),
    mfaSerial: settings.get('mfa_serial'),
    source: settings.has('source_profile')
      ? sourceProfile(setup, profile, [...visited, name])
      : namedSource(setup.env, profile),
  };
}

function sourceProfile(setup: Setup, role: Profile, visited: readonly string[]): CredentialSource {
  const name = role.settings.get('source_profile') ?? '';
  const subject = `the source_profile "${name}" of ${originOf(role)}`;
  const profile = setup.profiles.get(name);
  if (profile === undefined) throw invalid(`${subject} does not exist`);
  // Keys end the chain, which lets a profile be its own source.
  const hasKeys = profile.settings.has('aws_access_key_id');
  if (visited.includes(name) && !(hasKeys && name === role.name))
    throw invalid(`source_profile forms a loop: ${[...visited, name].join(', ')}`);
  if (isRole(profile) && !hasKeys) return roleSource(setup, profile, visited);
  const source = profileSource(profile, {});
  if (source === undefined) throw invalid(`${subject} has no credentials`);
  return source;
}

function namedSource(env: Environment, role: Profile): CredentialSource {
  const subject = `the credential_source of ${originOf(role)}`;
  switch (role.settings.get('credential_source')?.toLowerCase()) {
    case 'environment': {
      const keys = environmentKeys(env);
      if (keys !== undefined) return keys;
      throw invalid(`${subject} is Environment, but AWS_ACCESS_KEY_ID is not set`);
    }
    case 'ecscontainer':
      return container;
    case 'ec2instancemetadata':
      return instance;
    default:
      throw invalid(`${subject} must be Environment, EcsContainer or Ec2InstanceMetadata`);
  }
}

/** Chooses among the sources that need no other identity. */
function profileSource(profile: Profile, env: Environment): CredentialSource | undefined {
  const { settings } = profile;
  const command = settings.get('credential_process');
  const isSso = settings.has('sso_account_id') || settings.has('sso_role_name');
  return (
    webIdentity(profile, env) ??
    (isSso ? sessionSource('sso', profile) : undefined) ??
    profileKeys(profile, profile.inCredentialsFile) ??
    (settings.has('login_session') ? sessionSource('login', profile) : undefined) ??
    (command === undefined ? undefined : { type: 'process', origin: originOf(profile), command }) ??
    profileKeys(profile, profile.inConfigFile)
  );
}

function webIdentity(profile: Profile, env: Environment): CredentialSource | undefined {
  const setting = (key: string) => env[`AWS_${key.toUpperCase()}`] ?? profile.settings.get(key);
  const tokenFile = setting('web_identity_token_file');
  if (!tokenFile) return undefined;
  const origin = env['AWS_WEB_IDENTITY_TOKEN_FILE']
    ? 'the environment (AWS_WEB_IDENTITY_TOKEN_FILE)'
    : originOf(profile);
  const arn = setting('role_arn');
  if (!arn) throw invalid(`${origin} has a web identity token, but no role_arn or AWS_ROLE_ARN`);
  return {
    type: 'web-identity',
    origin,
    arn,
    tokenFile,
    sessionName: setting('role_session_name'),
  };
}

/** The SDK reads these profiles itself, and skips those whose names have other characters. */
function sessionSource(type: 'sso' | 'login', profile: Profile): CredentialSource {
  const origin = originOf(profile);
  if (/^[\w@+.%:/-]+$/.test(profile.name)) return { type, origin, profile: profile.name };
  const remedy = 'give it a name with only letters, digits and dashes';
  throw invalid(`the AWS SDK cannot sign in with ${origin}`, remedy);
}

function profileKeys(profile: Profile, section: Section): CredentialSource | undefined {
  const origin = originOf(profile);
  const accessKeyId = section.get('aws_access_key_id');
  if (accessKeyId === undefined) return undefined;
  const secretAccessKey = section.get('aws_secret_access_key');
  if (secretAccessKey === undefined)
    throw invalid(`${origin} has no aws_secret_access_key beside its aws_access_key_id`);
  if (!/^\S+$/.test(accessKeyId))
    throw invalid(`the aws_access_key_id of ${origin} is not a single word`);
  const sessionToken = section.get('aws_security_token') ?? section.get('aws_session_token');
  const keys = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  return { type: 'keys', origin, keys };
}

function machineSource({ env }: Setup): CredentialSource {
  // The AWS CLI prefers the files of its predecessors to the machine's role.
  const { AWS_CREDENTIAL_FILE: ec2File, BOTO_CONFIG: botoFile } = env;
  const oldFile = [ec2File ?? [], botoFile ?? ['/etc/boto.cfg', '~/.boto']]
    .flat()
    .map((file) => pathOf(file, env))
    .find((file) => /^(aws_access_key_id|AWSAccessKeyId)\s*[=:]/im.test(readIfPossible(file)));
  if (oldFile !== undefined) {
    const remedy = 'move the keys to a profile with "aws configure"';
    throw invalid(`the keys in ${oldFile} are in a format that tserf does not support`, remedy);
  }
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI, AWS_CONTAINER_CREDENTIALS_FULL_URI } = env;
  return AWS_CONTAINER_CREDENTIALS_RELATIVE_URI || AWS_CONTAINER_CREDENTIALS_FULL_URI
    ? container
    : instance;
}

const originOf = ({ name }: Profile) => `the profile "${name}"`;

const invalid = (text: string, remedy?: string) => new OperationError('INVALID', text, { remedy });

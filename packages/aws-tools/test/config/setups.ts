import { createHash } from 'node:crypto';

/** A user's AWS configuration. `{url}` stands for the test's server, and `{home}` for `~`. */
export interface UserSetup {
  readonly config?: string;
  readonly credentials?: string;
  /** Other files, by their path in the home directory. */
  readonly files?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly flags?: Readonly<Record<string, string>>;
}

/**
 * A setup, and what the AWS CLI does with it: either the request that it sends, as `RecordingAws`
 * describes it, or a refusal, for which the pattern is tserf's reason.
 */
type Row = readonly [name: string, setup: UserSetup, outcome: string | RegExp];

const keys = (key: string) => `aws_access_key_id = ${key}\naws_secret_access_key = hunter2\n`;
const role = (name: string) => `role_arn = arn:aws:iam::123456789012:role/${name}\n`;
const envKeys = { AWS_ACCESS_KEY_ID: 'env', AWS_SECRET_ACCESS_KEY: 'hunter2' };
const webIdentity = {
  AWS_WEB_IDENTITY_TOKEN_FILE: '{home}/token',
  AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/pod',
};
const container = { AWS_CONTAINER_CREDENTIALS_FULL_URI: '{url}/container' };
const program = 'credential_process = sh {home}/program\n';
const ssoAccount = 'sso_account_id = 123456789012\nsso_role_name = dev\n';
const ssoPortal = 'sso_start_url = https://example.com/start\nsso_region = eu-north-1\n';
const sso = `${ssoAccount}sso_session = corp\n[sso-session corp]\n${ssoPortal}`;
const sha = (bits: 1 | 256, text: string) => createHash(`sha${bits}`).update(text).digest('hex');
const expiresAt = '2099-01-01T00:00:00Z';
const ssoToken = JSON.stringify({ accessToken: 'token', expiresAt });
const login = 'arn:aws:iam::123456789012:user/me';

/** What a user has who has signed in everywhere. */
const files = {
  token: 'oidc',
  program: `echo '{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "hunter2"}'`,
  [`.aws/sso/cache/${sha(1, 'corp')}.json`]: ssoToken,
  [`.aws/sso/cache/${sha(1, 'https://example.com/start')}.json`]: ssoToken,
  [`.aws/login/cache/${sha(256, login)}.json`]: JSON.stringify({
    accessToken: {
      accessKeyId: 'login',
      secretAccessKey: 'hunter2',
      sessionToken: 'temporary',
      accountId: '123456789012',
      expiresAt,
    },
    tokenType: 'aws_sigv4',
    clientId: 'client',
    refreshToken: 'token',
    dpopKey: 'key',
  }),
};

const twoProfiles = {
  config: '[default]\nregion = us-east-2\n[profile work]\nregion = eu-west-3\n',
  credentials: `[default]\n${keys('default')}[work]\n${keys('work')}`,
};

/** Selects the profile `p`, which has these settings. The profile `base` has keys. */
const profile = (settings: string, more: UserSetup = {}): UserSetup => ({
  config: `[profile p]\nregion = eu-west-1\n${settings}`,
  credentials: `[base]\n${keys('base')}`,
  flags: { profile: 'p' },
  files,
  ...more,
});

const admin = `${role('admin')}source_profile = base\n`;

export const mfaSetup = profile(`${admin}mfa_serial = arn:aws:iam::123456789012:mfa/me\n`);

/** tserf refuses this setup, which the AWS CLI accepts. */
export const botoSetup = { files: { '.boto': `[Credentials]\n${keys('boto')}` } };

// Every setup is on an EC2 instance with a role, which a wrong fallback would use.
export const setups: readonly Row[] = [
  ['nothing but the instance', {}, 'instance sa-east-1'],
  [
    'no instance either',
    { env: { AWS_EC2_METADATA_DISABLED: 'true', AWS_REGION: 'us-east-1' } },
    /no AWS credentials/,
  ],
  ['no region', { env: { ...envKeys, AWS_EC2_METADATA_DISABLED: 'true' } }, /no AWS region/],
  [
    'AWS_EC2_METADATA_DISABLED=false',
    { env: { AWS_EC2_METADATA_DISABLED: 'false' } },
    'instance sa-east-1',
  ],
  ['a container', { env: container }, 'container sa-east-1'],
  [
    'a container without a role',
    { env: { AWS_CONTAINER_CREDENTIALS_FULL_URI: '{url}/missing' } },
    /this container's role/,
  ],
  ['the default profile', twoProfiles, 'default us-east-2'],
  ['AWS_PROFILE', { ...twoProfiles, env: { AWS_PROFILE: 'work' } }, 'work eu-west-3'],
  [
    'AWS_DEFAULT_PROFILE',
    { ...twoProfiles, env: { AWS_DEFAULT_PROFILE: 'work' } },
    'work eu-west-3',
  ],
  [
    'both profile variables',
    { ...twoProfiles, env: { AWS_PROFILE: 'work', AWS_DEFAULT_PROFILE: 'default' } },
    'work eu-west-3',
  ],
  [
    'an empty AWS_PROFILE',
    { ...twoProfiles, env: { AWS_PROFILE: '' } },
    /the profile "" that AWS_PROFILE names/,
  ],
  [
    'keys and AWS_PROFILE',
    { ...twoProfiles, env: { ...envKeys, AWS_PROFILE: 'work' } },
    'env eu-west-3',
  ],
  [
    'keys and -profile',
    { ...twoProfiles, env: envKeys, flags: { profile: 'work' } },
    'work eu-west-3',
  ],
  ['keys and a -profile without any', profile('', { env: envKeys }), 'instance eu-west-1'],
  ['a session token', { env: { ...envKeys, AWS_SESSION_TOKEN: 'new' } }, 'env sa-east-1 new'],
  ['AWS_SECURITY_TOKEN', { env: { ...envKeys, AWS_SECURITY_TOKEN: 'old' } }, 'env sa-east-1 old'],
  [
    'a key without its secret',
    { ...twoProfiles, env: { AWS_ACCESS_KEY_ID: 'env' } },
    /AWS_SECRET_ACCESS_KEY is not/,
  ],
  [
    "a profile's key without its secret",
    profile('aws_access_key_id = p'),
    /no aws_secret_access_key/,
  ],
  [
    'a -profile that does not exist',
    { ...twoProfiles, flags: { profile: 'wrok' } },
    /"wrok" is in neither.*\n.*default, work/,
  ],
  [
    'keys and an AWS_PROFILE that does not exist',
    { env: { ...envKeys, AWS_PROFILE: 'wrok' } },
    /"wrok" that AWS_PROFILE names/,
  ],
  [
    'AWS_DEFAULT_REGION',
    { ...twoProfiles, env: { AWS_DEFAULT_REGION: 'ap-south-1' } },
    'default ap-south-1',
  ],
  [
    'both region variables',
    { env: { AWS_REGION: 'ca-central-1', AWS_DEFAULT_REGION: 'ap-south-1' } },
    'instance ca-central-1',
  ],
  [
    'AWS_REGION and -profile',
    { ...twoProfiles, env: { AWS_REGION: 'ap-south-1' }, flags: { profile: 'work' } },
    'work ap-south-1',
  ],
  [
    '-region',
    { env: { AWS_REGION: 'ap-south-1' }, flags: { region: 'us-west-2' } },
    'instance us-west-2',
  ],
  [
    'a region in both files',
    profile('', { credentials: `[p]\n${keys('p')}region = us-west-2` }),
    'p us-west-2',
  ],
  [
    'a region only in the default profile',
    { ...twoProfiles, config: '[default]\nregion = us-east-2', flags: { profile: 'work' } },
    'work sa-east-1',
  ],
  [
    'files in other places',
    {
      ...twoProfiles,
      files: { a: '[default]\nregion = us-west-2', b: `[default]\n${keys('b')}` },
      env: { AWS_CONFIG_FILE: '~/a', AWS_SHARED_CREDENTIALS_FILE: '$HOME/b' },
    },
    'b us-west-2',
  ],
  [
    'keys in both files',
    profile(`${keys('config')}aws_session_token = stale`, { credentials: `[p]\n${keys('p')}` }),
    'p eu-west-1',
  ],
  ['[profile default]', { config: `[profile default]\n${keys('p')}` }, 'p sa-east-1'],
  [
    'a section without "profile"',
    { config: `[p]\n${keys('p')}`, flags: { profile: 'p' } },
    /"p" is in neither/,
  ],
  [
    'a name with a space',
    { config: `[profile "my work"]\n${keys('p')}`, flags: { profile: 'my work' } },
    'p sa-east-1',
  ],
  [
    'upper case, colons, comments and CRLF',
    {
      credentials:
        '# a\r\n[default] ; b\r\nAWS_ACCESS_KEY_ID=p\r\nAWS_SECRET_ACCESS_KEY=hunter2\r\nregion: us-west-2\r\n',
    },
    'p us-west-2',
  ],
  [
    'indented and nested settings',
    { config: '[default]\n  s3 =\n    region = us-east-2\n  region = us-west-2' },
    'instance us-west-2',
  ],
  [
    'a duplicate section',
    { credentials: `[default]\n${keys('a')}[default]\n${keys('b')}` },
    /credentials:4: the section \[default\] appears twice/,
  ],
  [
    'a duplicate key',
    { credentials: `[default]\n${keys('a')}${keys('b')}` },
    /credentials:4: this setting appears twice/,
  ],
  [
    'a line that is no setting',
    { credentials: `[default]\n${keys('a')}hunter2` },
    /credentials:4: expected NAME = VALUE/,
  ],
  [
    'a role',
    profile(`${admin}external_id = ext\nduration_seconds = 900\nrole_session_name = me`),
    'admin.base.ext.900.me eu-west-1',
  ],
  [
    'a chain of roles',
    profile(`${role('last')}source_profile = q\n[profile q]\n${admin}`),
    'last.admin.base eu-west-1',
  ],
  [
    'a role that is its own source',
    profile(`${role('admin')}source_profile = p\n${keys('p')}`),
    'admin.p eu-west-1',
  ],
  [
    'a source with keys and a role',
    profile(`${admin}[profile base]\n${role('other')}source_profile = base`),
    'admin.base eu-west-1',
  ],
  [
    'a loop of roles',
    profile(`${role('a')}source_profile = q\n[profile q]\n${role('b')}source_profile = p`),
    /loop: p, q, p/,
  ],
  [
    'a source that does not exist',
    profile(`${role('a')}source_profile = q`),
    /source_profile "q" of the profile "p" does not exist/,
  ],
  [
    'a source without credentials',
    profile(`${role('a')}source_profile = q\n[profile q]`),
    /"q" of the profile "p" has no credentials/,
  ],
  [
    'a role with keys but no source',
    profile(`${role('a')}${keys('p')}`),
    /exactly one of source_profile and credential_source/,
  ],
  [
    'a role with two sources',
    profile(`${admin}credential_source = Ec2InstanceMetadata`),
    /exactly one of/,
  ],
  [
    'a forbidden role',
    profile(`${role('forbidden')}source_profile = base`),
    /the profile "p": You may not assume this role \(AccessDenied\)\n$/,
  ],
  [
    'a role from the environment',
    profile(`${role('a')}credential_source = Environment`, { env: envKeys }),
    'a.env eu-west-1',
  ],
  [
    'a role from an empty environment',
    profile(`${role('a')}credential_source = Environment`),
    /AWS_ACCESS_KEY_ID is not set/,
  ],
  [
    'a role from the instance',
    profile(`${role('a')}credential_source = Ec2InstanceMetadata`),
    'a.instance eu-west-1',
  ],
  [
    'a role from the container',
    profile(`${role('a')}credential_source = EcsContainer`, { env: container }),
    'a.container eu-west-1',
  ],
  [
    'a role from an unknown source',
    profile(`${role('a')}credential_source = Vault`),
    /must be Environment/,
  ],
  [
    'a role from SSO',
    profile(`${role('a')}source_profile = q\n[profile q]\n${sso}`),
    'a.sso.dev eu-west-1',
  ],
  ['credential_process', profile(program), 'process eu-west-1'],
  [
    'credential_process and keys in the config file',
    profile(`${program}${keys('p')}`),
    'process eu-west-1',
  ],
  [
    'credential_process and keys in the credentials file',
    profile(program, { credentials: `[p]\n${keys('p')}` }),
    'p eu-west-1',
  ],
  [
    'a credential_process with characters that a shell would act on',
    profile('credential_process = sh {home}/key "a"$HOME#&b', {
      files: { key: `printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "s"}' "$1"` },
    }),
    'a$HOME#&b eu-west-1',
  ],
  [
    'a credential_process that does not exist',
    profile('credential_process = no-such-program --token=hunter2'),
    /credential_process cannot be started: ENOENT/,
  ],
  [
    'keys that a profile inherits from [DEFAULT]',
    profile('', { credentials: `[DEFAULT]\n${keys('inherited')}[p]\n` }),
    'inherited eu-west-1',
  ],
  [
    'a region that a profile inherits from [DEFAULT]',
    { config: `[DEFAULT]\nregion = eu-west-2\n[default]\n${keys('default')}` },
    'default eu-west-2',
  ],
  [
    'a credential_process that fails',
    profile('credential_process = false --token=hunter2'),
    /credential_process ended with exit status 1/,
  ],
  [
    'a credential_process that prints something else',
    profile('credential_process = echo hunter2'),
    /did not print credentials/,
  ],
  [
    'web identity in a profile',
    profile(`${role('ci')}web_identity_token_file = {home}/token`),
    'ci.oidc eu-west-1',
  ],
  [
    'web identity and the default profile',
    { ...twoProfiles, files, env: webIdentity },
    'pod.oidc us-east-2',
  ],
  ['web identity and -profile', profile(keys('p'), { env: webIdentity }), 'p eu-west-1'],
  ['a missing web identity token', { env: webIdentity }, /AWS_WEB_IDENTITY_TOKEN_FILE\): ENOENT/],
  [
    'web identity without a role',
    { files, env: { ...webIdentity, AWS_ROLE_ARN: undefined } },
    /no role_arn or AWS_ROLE_ARN/,
  ],
  ['SSO', profile(sso), 'sso.dev eu-west-1'],
  ['SSO without a session section', profile(`${ssoAccount}${ssoPortal}`), 'sso.dev eu-west-1'],
  ['SSO and old keys', profile(sso, { credentials: `[p]\n${keys('p')}` }), 'sso.dev eu-west-1'],
  ['SSO before signing in', profile(sso, { files: {} }), /aws sso login --profile p/],
  ['aws login', profile(`login_session = ${login}`), 'login eu-west-1'],
  [
    'aws login before signing in',
    profile(`login_session = ${login}`, { files: {} }),
    /aws login --profile p/,
  ],
  [
    'the endpoint of a -profile',
    profile(`${admin}endpoint_url = {url}/p\n[default]\nendpoint_url = {url}/default`, {
      env: { AWS_ENDPOINT_URL: undefined },
    }),
    'admin.base.p eu-west-1 /p',
  ],
  [
    'a services section',
    profile(
      `${admin}endpoint_url = {url}/p\nservices = s\n[services s]\nec2 =\n  endpoint_url = {url}/ec2`,
      { env: { AWS_ENDPOINT_URL: undefined } },
    ),
    'admin.base.p eu-west-1 /ec2',
  ],
  [
    'a services section that does not exist',
    profile('endpoint_url = {url}\nservices = s', { env: { AWS_ENDPOINT_URL: undefined } }),
    /\[services s\], which does not exist/,
  ],
  [
    'endpoint variables',
    profile(`${admin}endpoint_url = {url}/p`, { env: { AWS_ENDPOINT_URL_EC2: '{url}/ec2' } }),
    'admin.base eu-west-1 /ec2',
  ],
  [
    '-endpoint-url, which is not for roles',
    profile(admin, { flags: { profile: 'p', 'endpoint-url': '{url}/flag' } }),
    'admin.base eu-west-1 /flag',
  ],
];

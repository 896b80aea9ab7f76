import { invokeCommand, recordIo } from '@tserf/command/testing';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { command } from '../../src/commands/index.js';
import { endpointOf, readSetup } from '../../src/config/setup.js';
import { connectAws, listInstances } from '../../src/index.js';
import provider from '../../src/provider.js';
import { mfaCode, startRecordingAws } from './recording-aws.js';
import { botoSetup, mfaSetup, setups, type UserSetup } from './setups.js';

afterEach(() => void vi.unstubAllEnvs());

// test/aws/aws-cli.test.ts checks the same table against the real AWS CLI.
test.each(setups)('%s has the same effect as with the AWS CLI', async (_, setup, outcome) => {
  const { flags, calls } = await use(setup);

  const { code, stderr } = await invokeCommand(command, ['ls', ...flags]);

  expect(stderr).toMatch(typeof outcome === 'string' ? /^$/ : outcome);
  expect(calls).toEqual(typeof outcome === 'string' ? [outcome] : []);
  expect(code === 0).toBe(typeof outcome === 'string');
  expect(stderr).not.toContain('hunter2');
});

test.each<readonly [string, UserSetup, RegExp]>([
  ["boto's keys", botoSetup, /keys in .*\.boto are in a format/],
  [
    'a metadata service that the SDK would ignore',
    {
      config: '[profile p]\nregion = eu-west-1\nec2_metadata_service_endpoint = {url}',
      env: { AWS_EC2_METADATA_SERVICE_ENDPOINT: undefined },
      flags: { profile: 'p' },
    },
    /cannot use the ec2_metadata_service_endpoint .*\n.*AWS_PROFILE=p/,
  ],
  ['an empty AWS_REGION', { env: { AWS_REGION: '' } }, /invalid region name ""/],
  [
    'an SSO profile whose name the SDK cannot read',
    { config: '[profile "a b"]\nsso_role_name = dev', flags: { profile: 'a b' } },
    /cannot sign in with the profile "a b"/,
  ],
])('refuses %s', async (_, setup, reason) => {
  const { flags, calls } = await use(setup);

  expect((await invokeCommand(command, ['ls', ...flags])).stderr).toMatch(reason);
  expect(calls).toEqual([]);
});

test('an abort stops a credential_process', async () => {
  await use({ config: '[default]\nregion = eu-west-1\ncredential_process = sleep 100' });

  const listing = listInstances(connectAws({ signal: AbortSignal.timeout(100) }));

  await expect(listing).rejects.toMatchObject({ code: 'ABORTED' });
});

test('configured endpoints can be turned off', async () => {
  const { env } = await use({ config: '[default]\nignore_configured_endpoint_urls = True' });

  expect(endpointOf(readSetup(undefined, env), 'ec2')).toBeUndefined();
});

test("the join provider has the same credentials, and prefers its instance's region", async () => {
  const { calls } = await use({
    credentials: '[work]\naws_access_key_id = work\naws_secret_access_key = x\nregion = us-west-2',
    env: { AWS_DEFAULT_PROFILE: 'work', AWS_EC2_METADATA_DISABLED: 'true' },
  });
  const options = provider.options.parse({ tag_key: 'a', tag_value: 'b' });

  await provider.resolve(options, new AbortController().signal);
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', undefined);
  await provider.resolve(options, new AbortController().signal);

  expect(calls).toEqual(['work us-west-2', 'work sa-east-1']);
});

describe('a role with MFA', () => {
  /** Runs a command in a terminal, and answers every question for a code. */
  async function answering(keys: string, ...args: readonly string[]) {
    const aws = await use(mfaSetup);
    const terminal = recordIo({ size: { columns: 80, rows: 24 } });
    const typing = setInterval(() => [...keys].forEach(terminal.press), 10);
    onTestFinished(() => clearInterval(typing));
    const code = await command.run([...args, ...aws.flags], { io: terminal.io });
    return { ...aws, code, stderr: terminal.stderr() };
  }
  const question = 'MFA code for arn:aws:iam::123456789012:mfa/me: \n';

  test('asks once for all regions, and does not show the code', async () => {
    const { stderr, calls } = await answering('123 457\x7f6\r', 'ips', '-all-regions');

    expect(stderr).toBe(question);
    expect(calls.sort()).toEqual(
      ['eu-west-1', 'eu-west-1', 'us-west-1'].map((r) => `admin.base ${r}`),
    );
  });

  test.each([
    ['654321\r', 3, /invalid MFA one time pass code \(AccessDenied\)\n$/],
    ['12\r', 2, /six digits/],
    ['\x03', 130, /interrupted/],
    ['\x04', 130, /interrupted/],
  ])('fails after the answer %j', async (keys, expected, reason) => {
    const { code, stderr, calls } = await answering(keys, 'limits');

    expect(stderr.split(question)).toEqual(['', expect.stringMatching(reason)]);
    expect([code, calls]).toEqual([expected, []]);
  });

  test('names a way out if there is no terminal', async () => {
    const { flags } = await use(mfaSetup);

    const { code, stderr } = await invokeCommand(command, ['ls', ...flags]);

    expect(stderr).toMatch(/aws configure export-credentials --profile p .* AWS_PROFILE=p instead/);
    expect(code).toBe(3);
  });

  test('asks again only when the session expires', async () => {
    await use(mfaSetup);
    const askMfaCode = vi.fn(async () => mfaCode);
    const aws = connectAws({ profile: 'p', askMfaCode });
    vi.useFakeTimers({ toFake: ['Date'] });
    onTestFinished(() => void vi.useRealTimers());

    const asked = [];
    for (const minutes of [0, 58, 2]) {
      vi.advanceTimersByTime(minutes * 60_000);
      await listInstances(aws);
      asked.push(askMfaCode.mock.calls.length);
    }

    expect(asked).toEqual([1, 1, 2]);
  });
});

async function use(setup: UserSetup) {
  const aws = await startRecordingAws(setup);
  for (const [name, value] of Object.entries(aws.env)) vi.stubEnv(name, value);
  return aws;
}

// @module-tag ci
// @module-tag needs/moto
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { Finished } from '../harness/processes.ts';
import type { Fault, FaultyAws } from './aws-faults.ts';
import { EmulatedAws } from './emulated-aws.ts';

let emulator: EmulatedAws;
let aws: FaultyAws;

beforeAll(async () => {
  emulator = await EmulatedAws.start();
  aws = emulator.proxy;
});

afterEach(() => emulator.reset());

afterAll(() => emulator?.stop());

const refused = (action: string, status: number, code: string, times?: number): Fault => ({
  action,
  error: { status, code, message: 'No. Encoded authorization failure message: c2VjcmV0' },
  ...(times === undefined ? {} : { times }),
});

test('a throttled request is retried', async () => {
  aws.faults = [refused('DescribeInstances', 503, 'RequestLimitExceeded', 2)];

  const { code, stdout, stderr } = await cli('ls');

  expect([code, stderr]).toEqual([0, '']);
  expect(stdout).toMatch(/^NAME +INSTANCE .*\n$/);
});

const faults: readonly [string, Fault, number, RegExp][] = [
  [
    'throttling that does not end',
    refused('DescribeInstanceTypes', 503, 'RequestLimitExceeded'),
    1,
    /RequestLimitExceeded.*\n.*-max-attempts/,
  ],
  [
    'a missing permission',
    refused('RunInstances?DryRun', 403, 'UnauthorizedOperation'),
    1,
    /UnauthorizedOperation.*\n.*tserf aws policy/,
  ],
  [
    'expired credentials',
    refused('DescribeInstanceTypes', 400, 'ExpiredToken'),
    3,
    /ExpiredToken.*\n.*new credentials/,
  ],
  [
    'no capacity',
    refused('RunInstances', 500, 'InsufficientInstanceCapacity'),
    1,
    /InsufficientInstanceCapacity.*\n.*another instance type or zone: us-east-1a, /,
  ],
  ['a quota', refused('RunInstances', 400, 'VcpuLimitExceeded'), 1, /\n.*tserf aws limits/],
  [
    'an instance that dies while it starts',
    {
      action: 'DescribeInstances',
      edit: (xml) => xml.replace('<name>running</name>', '<name>terminated</name>'),
    },
    1,
    /lab-00\d \(i-\w+\) is terminated/,
  ],
  [
    'a check that does not pass',
    {
      action: 'DescribeInstanceStatus',
      edit: (xml) => xml.replace('<status>ok</status>', '<status>impaired</status>'),
    },
    6,
    /not reachable after 1 s: lab-00\d \(i-\w+\): \w+ check impaired/,
  ],
];

test.each(faults)('%s is reported, and nothing is left behind', async (_, fault, code, text) => {
  aws.faults = [fault];

  const flags = ['-cluster=lab', '-n=2', '-timeout=1s', '-max-attempts=2'];
  const failed = await cli('launch', ...flags);

  expect(failed.stderr).toMatch(text);
  expect(failed.stderr).not.toMatch(/Encoded|secret/);
  expect(failed.code).toBe(code);
  aws.faults = [];
  expect(await living()).toEqual([]);
});

test('with -keep, the instances are kept, and the message explains how to resume', async () => {
  aws.faults = [{ action: 'DescribeInstanceStatus', edit: () => '<X><instanceStatusSet/></X>' }];

  const failed = await cli('launch', '-cluster=lab', '-timeout=1s', '-keep');

  expect(failed.code).toBe(6);
  expect(failed.stderr).toMatch(/no status checks yet/);
  expect(failed.stderr).toMatch(/rerun the command to resume; "tserf aws terminate i-\w+"/);
  expect(await living()).toHaveLength(1);
});

test('a lost response does not cause a duplicate launch', async () => {
  aws.faults = [{ action: 'RunInstances', times: 1, dropsResponse: true }];

  expect((await cli('launch', '-cluster=lab', '-n=2')).code).toBe(0);

  expect(await living()).toHaveLength(2);
});

test('instances whose launch was never confirmed are terminated', async () => {
  aws.faults = [{ action: 'RunInstances', dropsResponse: true }];

  const failed = await cli('launch', '-cluster=lab', '-n=2', '-max-attempts=2');

  expect(failed.code).toBe(3);
  expect(failed.stderr).toMatch(/^terminate i-\w+, i-\w+ /m);
  expect(await living()).toEqual([]);
});

test('new instances may be temporarily unknown, pending, or without an address', async () => {
  const pending = (xml: string) =>
    xml
      .replaceAll('<name>running</name>', '<name>pending</name>')
      .replaceAll(/<ipAddress>[^<]*<\/ipAddress>/g, '');
  aws.faults = [
    refused('CreateTags', 400, 'InvalidInstanceID.NotFound', 2),
    // The first request looks for an interrupted launch, and the second for the cluster's existing
    // names.
    { action: 'DescribeInstances', times: 2 },
    { action: 'DescribeInstances', times: 2, edit: pending },
    {
      action: 'DescribeInstanceStatus',
      times: 2,
      edit: (xml) => xml.replaceAll('<status>ok</status>', '<status>initializing</status>'),
    },
  ];

  const { code, stdout, stderr } = await cli('launch', '-cluster=lab');

  expect(code, stderr).toBe(0);
  expect(stdout).toMatch(/^lab-001 +i-\w+ +running .* [\d.]+ +[\d.]+$/m);
});

test.each([
  [['-ami=ami-00000000'], 4, /"?ami-00000000"?/],
  [['-ami=ami-0a000000000000003'], 2, /is for arm64, but t3.micro requires .*x86_64/],
  [['-type=t99.huge'], 2, /t99.huge/],
  [['-key-name=nobody'], 4, /nobody/],
  [['-sg=nosuch'], 4, /no security group "nosuch"/],
  [['-subnet=subnet-0123456789abcdef0'], 4, /subnet-0123456789abcdef0/],
  [['-az=eu-central-1a'], 2, /it is available in us-east-1a, /],
  [['-cluster=a b'], 2, /invalid cluster name/],
  [['-n=0'], 2, /invalid number/],
])('%j is refused before anything is launched', async (flags, code, text) => {
  const refusal = await cli('launch', ...flags);

  expect(refusal.stderr).toMatch(text);
  expect(refusal.code).toBe(code);
  expect(await living()).toEqual([]);
});

const cli = (...args: readonly string[]): Promise<Finished> => emulator.run(...args);

async function living(): Promise<readonly { readonly state: string }[]> {
  const all = JSON.parse((await cli('ls', '-format=json')).stdout);
  return all.filter(({ state }: { state: string }) => state !== 'shutting-down');
}

// @module-tag ci
// @module-tag needs/moto
// @module-tag needs/sshd
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { startChecked } from '../harness/placeholders.ts';
import { type Finished, killAll, type Running } from '../harness/processes.ts';
import { startSshd } from '../harness/sshd.ts';
import type { FaultyAws } from './aws-faults.ts';
import { EmulatedAws, namesAccount } from './emulated-aws.ts';

let emulator: EmulatedAws;
let aws: FaultyAws;

beforeAll(async () => {
  emulator = await EmulatedAws.start();
  aws = emulator.proxy;
});

afterEach(async () => {
  await killAll();
  await emulator.reset();
});

afterAll(() => emulator?.stop());

test('a cluster is launched, listed, stopped, started and removed', async () => {
  const launched = await cli('launch', '-cluster=lab', '-n=3', '-tag=team=infra');
  expect(launched.code, launched.stderr).toBe(0);
  expect(launched.stdout).toMatch(
    /^lab-001 +i-\w+ +running +t3.micro +us-east-1\w +[\d.]+ +[\d.]+$/m,
  );
  expect(launched.stderr.match(/^\S+/gm)).toEqual([
    'validate',
    'dry-run',
    'launch',
    'name',
    'running',
    'reachable',
  ]);
  const more = await cli('launch', '-cluster=lab', '-wait=none');
  expect(more.stdout, more.stderr).toMatch(/^lab-004 /m);

  const instances = JSON.parse((await cli('ls', '-cluster=lab', '-format=json')).stdout);
  const names = ['lab-001', 'lab-002', 'lab-003', 'lab-004'];
  expect(instances.map(({ name }: { name: string }) => name)).toEqual(names);
  expect(instances[0].tags).toMatchObject({ team: 'infra', 'tserf:cluster': 'lab' });
  const addresses = instances.map((each: Record<string, string>) => each['public_address']);
  expect(lines((await cli('ips', '-cluster=lab')).stdout)).toEqual(addresses);
  expect(lines((await cli('ips', '-private', '-tag=team=infra')).stdout)).toHaveLength(3);
  expect((await cli('show', 'lab-002')).stdout).toMatch(/^name +lab-002$/m);
  const printed = await cli('console', 'lab-001', 'lab-002');
  expect(printed.stdout, printed.stderr).toMatch(
    /^==> lab-001 <==\nLinux.*^==> lab-002 <==\nLinux/ms,
  );

  expect((await cli('stop', 'lab-001', 'lab-002')).stdout).toBe('Stopped lab-001, lab-002.\n');
  expect((await cli('wait', 'lab-001', 'lab-002', '-for=stopped')).code).toBe(0);
  expect((await cli('stop', 'lab-001')).stdout).toBe('Nothing to do.\n');
  expect(lines((await cli('ips', '-cluster=lab')).stdout)).toHaveLength(2);
  expect((await cli('start', '-cluster=lab')).stdout).toBe('Started lab-001, lab-002.\n');

  const terminate = () => cli('terminate', 'lab-004', '-yes');
  expect((await cli('terminate', 'lab-004')).stderr).toMatch(namesAccount);
  expect((await terminate()).stdout).toBe('Terminated lab-004.\n');
  expect((await cli('wait', 'lab-004', '-for=terminated')).code).toBe(0);
  expect((await terminate()).stdout).toBe('Nothing to do.\n');

  const unsure = await cli('down', '-cluster=lab');
  expect(unsure.stderr).toMatch(/^instance +i-\w+ +lab-003$/m);
  expect(unsure.stderr).toMatch(namesAccount);
  expect(unsure.stderr).toMatch(/Add -yes to confirm/);
  expect(await living()).toHaveLength(3);
  const removed = await cli('down', '-cluster=lab', '-yes');
  expect(removed.code, removed.stderr).toBe(0);
  expect(await living()).toEqual([]);
  expect((await cli('down', '-cluster=lab', '-yes')).stdout).toBe(
    'No resources found for "lab".\n',
  );
});

test("down removes everything with the cluster's tag, and nothing else", async () => {
  const tagged = (type: string, cluster: string) => ({
    'TagSpecification.1.ResourceType': type,
    'TagSpecification.1.Tag.1.Key': 'tserf:cluster',
    'TagSpecification.1.Tag.1.Value': cluster,
  });
  const group = { Action: 'CreateSecurityGroup', GroupDescription: 'for a test' };
  for (const cluster of ['lab', 'lab2']) {
    const made = { GroupName: cluster, ...tagged('security-group', cluster) };
    await emulator.moto.call('ec2', { ...group, ...made });
  }
  await emulator.moto.call('ec2', { Action: 'AllocateAddress', ...tagged('elastic-ip', 'lab') });
  const key = { Action: 'CreateKeyPair', KeyName: 'lab', KeyType: 'ed25519' };
  await emulator.moto.call('ec2', { ...key, ...tagged('key-pair', 'lab') });
  await emulator.moto.call('autoscaling', {
    Action: 'CreateLaunchConfiguration',
    LaunchConfigurationName: 'lab',
    ImageId: 'ami-0a000000000000001',
    InstanceType: 't3.micro',
  });
  // Create an Auto Scaling group whose instances do not get the tag.
  await emulator.moto.call('autoscaling', {
    Action: 'CreateAutoScalingGroup',
    AutoScalingGroupName: 'lab',
    LaunchConfigurationName: 'lab',
    MinSize: '1',
    MaxSize: '1',
    'AvailabilityZones.member.1': 'us-east-1a',
    'Tags.member.1.Key': 'tserf:cluster',
    'Tags.member.1.Value': 'lab',
    'Tags.member.1.PropagateAtLaunch': 'false',
  });
  await cli('launch', '-cluster=lab', '-sg=lab', '-key-name=lab', '-wait=none');
  await cli('launch', '-cluster=lab2', '-wait=none');
  const inUse = { status: 400, code: 'DependencyViolation' };
  aws.faults = [{ action: 'DeleteSecurityGroup', times: 1, error: inUse }];

  const removed = await cli('down', '-cluster=lab', '-yes', '-format=json');

  expect(removed.code, removed.stderr).toBe(0);
  const kinds = JSON.parse(removed.stdout).removed.map(({ kind }: { kind: string }) => kind);
  const single = ['elastic address', 'key pair', 'security group'];
  expect(kinds).toEqual(['scaling group', 'instance', 'instance', ...single]);
  const others = ['instance', 'security group'];
  const left = JSON.parse((await cli('down', '-cluster=lab2', '-dry-run', '-format=json')).stdout);
  expect(left.would_remove.map(({ kind }: { kind: string }) => kind)).toEqual(others);
  expect((await cli('down', '-cluster=lab', '-yes')).stdout).toBe(
    'No resources found for "lab".\n',
  );
  expect(await living()).toHaveLength(1);
});

test('the launch request requires session tokens and tags everything', async () => {
  const { stdout } = await cli('launch', '-cluster=lab', '-dry-run');

  expect(JSON.parse(stdout)).toMatchObject({
    ImageId: 'ami-0a000000000000002',
    MetadataOptions: { HttpTokens: 'required' },
    BlockDeviceMappings: [{ Ebs: { DeleteOnTermination: true } }],
    TagSpecifications: ['instance', 'volume', 'network-interface'].map((ResourceType) => ({
      ResourceType,
      Tags: expect.arrayContaining([{ Key: 'tserf:cluster', Value: 'lab' }]),
    })),
  });
  expect(await living()).toEqual([]);
});

test('a second launch with the same token launches nothing', async () => {
  const flags = ['-cluster=lab', '-n=2', '-client-token=release-7', '-format=json'];
  const first = await cli('launch', ...flags);
  const second = await cli('launch', ...flags);

  const ids = ({ stdout }: Finished) =>
    JSON.parse(stdout).instances.map(({ id }: { id: string }) => id);
  expect(ids(second)).toEqual(ids(first));
  expect(await living()).toHaveLength(2);

  await cli('terminate', '-cluster=lab', '-yes');
  const third = await cli('launch', ...flags);
  expect(third.code).toBe(5);
  expect(third.stdout).toMatch(/instances launched with this client token were terminated/);
});

test('an empty selection matches no instances rather than all of them', async () => {
  await cli('launch', '-cluster=lab', '-n=2');
  const yes = { terminate: ['-yes'], stop: [], start: [], wait: ['-timeout=1s'], show: [] };

  for (const [command, flags] of Object.entries(yes)) {
    for (const words of [[], [''], ['*'], ['lab-*'], ['-cluster='], ['i-0123456789abcdef0']]) {
      const { code, stdout } = await cli(command, ...words, ...flags);
      expect(code, `${command} ${words}: ${stdout}`).not.toBe(0);
    }
  }
  for (const cluster of ['', '*', 'la?']) await cli('down', `-cluster=${cluster}`, '-yes');
  await cli('stop', '-cluster=*');

  const states = (await living()).map(({ state }) => state);
  expect(states).toEqual(['running', 'running']);
});

test('hundreds of instances are listed, awaited and terminated across all regions', {
  tags: ['nightly'],
}, async () => {
  await cli('launch', '-cluster=big', '-n=250', '-wait=none');
  await cli('launch', '-cluster=big', '-n=2', '-wait=none', '-region=eu-central-1');

  expect((await cli('wait', '-cluster=big')).stdout).toMatch(/^big-250 +i-\w+ +running/m);
  expect(lines((await cli('ips', '-cluster=big')).stdout)).toHaveLength(250);
  expect(lines((await cli('ips', '-all-regions')).stdout)).toHaveLength(252);
  expect((await cli('terminate', '-cluster=big', '-yes')).code).toBe(0);
  expect(await living()).toEqual([]);
});

test('a forbidden region does not hide the others', async () => {
  await cli('launch', '-wait=none', '-region=eu-central-1');
  const error = { status: 403, code: 'UnauthorizedOperation' };
  aws.faults = [{ action: 'DescribeInstances', times: 1, error }];

  const { code, stdout, stderr } = await cli('ips', '-all-regions');

  // Whichever request arrives first is denied, so the region varies.
  expect(lines(stdout).length + Number(stderr.startsWith('eu-central-1: '))).toBe(1);
  expect(stderr).toMatch(/^[a-z]+-[a-z]+-\d: .*UnauthorizedOperation/);
  expect(code).toBe(1);
});

test('an interrupted launch terminates its instances', async () => {
  const pending = (xml: string) => xml.replaceAll('<name>running</name>', '<name>pending</name>');
  aws.faults = [{ action: 'DescribeInstances', edit: pending }];
  const launching = start('launch', '-cluster=lab', '-n=2');
  await launching.printed(/^name lab/m);
  launching.signal('SIGINT');

  expect(await launching.exited).toBe(130);
  expect(launching.stderr).toMatch(/^terminate i-\w+, i-\w+ /m);
  aws.faults = [];
  expect(await living()).toEqual([]);
});

test('rerunning the command resumes a killed launch, but not one that is still running', async () => {
  const pending = (xml: string) => xml.replaceAll('<name>running</name>', '<name>pending</name>');
  aws.faults = [{ action: 'DescribeInstances', edit: pending }];
  const flags = ['-cluster=lab', '-n=2'];
  const first = start('launch', ...flags);
  await first.printed(/^name lab/m);

  const another = start('launch', ...flags);
  await another.printed(/^name lab/m);
  await Promise.all([first.kill(), another.kill()]);
  const late = await cli('launch', ...flags, '-timeout=1s');
  expect(late.stderr).toMatch(
    /^What to do: rerun the command to resume; .*\nNot removed: i-\w+, i-/m,
  );
  aws.faults = [];
  expect(await living()).toHaveLength(4);

  for (const _ of [first, another]) {
    const { code, stderr } = await cli('launch', ...flags);
    expect(code, stderr).toBe(0);
    expect(stderr).toMatch(/^continue i-\w+, i-\w+ /m);
  }
  expect(await living()).toHaveLength(4);
  // Both launches have finished, so repeating the command starts a new launch instead of resuming
  // one.
  expect((await cli('launch', ...flags)).stdout).toMatch(/^lab-006 /m);
  expect(await living()).toHaveLength(6);
});

test('a launch continues when its progress can no longer be written', async () => {
  const launching = start('launch', '-cluster=lab');
  launching.child.stderr?.destroy();

  expect(await launching.exited).toBe(0);
  expect(launching.stdout).toMatch(/^lab-001 +i-\w+ +running/m);
});

test("doctor shows the caller's identity and missing permissions", async () => {
  const well = await cli('doctor');
  expect(well.stdout).toMatch(/^ok +region us-east-1 at 127.0.0.1:\d+$/m);
  expect(well.code, well.stdout).toBe(0);
  aws.faults = [
    { action: 'RunInstances?DryRun', error: { status: 403, code: 'UnauthorizedOperation' } },
  ];

  const { code, stdout } = await cli('doctor');

  expect(stdout).toMatch(/^problem +you cannot launch instances: .*\n +What to do: .*aws policy/m);
  expect(code).toBe(1);
});

test('without credentials or a region, the message explains how to provide them', async () => {
  const here = { ...process.env };
  const without = async (...names: readonly string[]) => {
    for (const name of names) delete process.env[name];
    const { code, stderr } = await cli('ls');
    Object.assign(process.env, here);
    return [code, stderr];
  };

  expect(await without('AWS_ACCESS_KEY_ID')).toEqual([3, expect.stringMatching(/aws configure/)]);
  expect(await without('AWS_REGION')).toEqual([2, expect.stringMatching(/-region/)]);
  const { code, stderr } = await cli('ls', '-endpoint-url=http://127.0.0.1:1', '-max-attempts=1');
  expect([code, stderr]).toEqual([3, expect.stringMatching(/ECONNREFUSED/)]);
});

test('ssh opens a shell on a new instance, and returns its exit code', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-sshd-'));
  try {
    const { port, key } = await startSshd(dir);
    // Rewrite the instance addresses to loopback, because the emulator hands out real addresses
    // that belong to other people.
    aws.faults = [
      {
        action: 'DescribeInstances',
        edit: (xml) => xml.replaceAll(/<ipAddress>[^<]*/g, '<ipAddress>127.0.0.1'),
      },
    ];
    const login = [`-user=${userInfo().username}`, `-port=${port}`, `-identity-file=${key}`];
    // The shell exits immediately because it has no input.
    const launched = start('launch', '-cluster=lab', '-ssh', ...login);
    expect(await launched.exited, launched.stderr).toBe(0);
    expect(launched.stderr).toMatch(/^ssh lab /m);
    const waited = await cli('wait', 'lab-001', '-for=ssh', `-port=${port}`);
    expect(waited.code, waited.stderr).toBe(0);

    const greeting = start('ssh', ...login, 'lab-001', 'echo "hello from $SSH_CONNECTION"; exit 7');

    expect(await greeting.exited, greeting.stderr).toBe(7);
    expect(greeting.stdout).toMatch(/^hello from 127.0.0.1 /);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

const cli = (...args: readonly string[]): Promise<Finished> => emulator.run(...args);

function start(...args: readonly string[]): Running {
  return startChecked('aws', ...args);
}

async function living(): Promise<readonly { readonly state: string }[]> {
  const all = JSON.parse((await cli('ls', '-format=json')).stdout);
  return all.filter(({ state }: { state: string }) => state !== 'shutting-down');
}

const lines = (text: string) => text.split('\n').filter((line) => line !== '');

// @module-tag ci
// @module-tag needs/moto
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { type Finished, run } from '../harness/processes.ts';
import type { FaultyAws } from './aws-faults.ts';
import { EmulatedAws, namesAccount } from './emulated-aws.ts';
import type { Moto } from './moto.ts';

const dir = mkdtempSync(join(tmpdir(), 'tserf-aws-network-'));
let emulator: EmulatedAws;
let moto: Moto;
let aws: FaultyAws;

beforeAll(async () => {
  emulator = await EmulatedAws.start();
  ({ moto, proxy: aws } = emulator);
});

afterEach(() => emulator.reset());

afterAll(async () => {
  rmSync(dir, { recursive: true, force: true });
  await emulator?.stop();
});

test.each([
  'sg rm lab',
  'sg revoke lab sgr-1',
  'sg audit -apply',
  'sg create-gossip lab',
  'key rm me',
  'stop -cluster=lab',
])('%s first names the account', async (line) => {
  expect((await cli(...line.split(' '))).stderr).toMatch(namesAccount);
});

test('a cluster can be removed even if STS does not say which account this is', async () => {
  aws.faults = [{ action: 'GetCallerIdentity', error: { status: 503, code: 'Unavailable' } }];

  const { code, stderr } = await cli('down', '-cluster=lab', '-yes', '-max-attempts=1');

  expect(stderr).toMatch(/^Unknown account, region us-east-1, with the credentials of the env/);
  expect(code).toBe(0);
});

test('launch -agent warns about a subnet without a route to the internet', async () => {
  const vpc = await moto.call('ec2', { Action: 'CreateVpc', CidrBlock: '10.0.0.0/16' });
  const VpcId = /<vpcId>(.*?)</.exec(vpc)?.[1] ?? '';
  const subnet = { VpcId, CidrBlock: '10.0.0.0/24', AvailabilityZone: 'us-east-1a' };
  await moto.call('ec2', { Action: 'CreateSubnet', ...subnet });
  const [{ id }] = JSON.parse((await cli('subnet', 'ls', `-vpc=${VpcId}`, '-format=json')).stdout);
  const agent = join(dir, 'agent.yaml');
  writeFileSync(agent, 'tags: { role: web }');
  const launch = ['launch', `-subnet=${id}`, `-agent=${agent}`, '-agent-package=tserf'];

  for (const flag of ['-dry-run', '-wait=none']) {
    const { code, stderr } = await cli(...launch, flag);
    expect(stderr).toMatch(/^Warning: .* download .*main route table rtb-\w+ has no route/m);
    expect(code, stderr).toBe(0);
  }

  const error = { status: 403, code: 'UnauthorizedOperation' };
  aws.faults = [{ action: 'DescribeRouteTables', error }];
  const { code, stderr } = await cli(...launch, '-wait=none');
  expect(stderr).toMatch(/^Warning: cannot check whether the routes allow downloads/m);
  expect(code).toBe(0);
});

describe("a cluster's security group", () => {
  const create = ['sg', 'create-gossip', 'lab', '-cluster=lab', '-ssh-from=203.0.113.7'];

  test('is created once, and has its missing rules restored', async () => {
    expect((await cli(...create, '-dry-run')).stdout).toMatch(/^lab \(no ID yet\): new, /);
    const made = await cli(...create);
    expect(made.stdout, made.stderr).toMatch(
      /^lab \((sg-\w+)\): new\n\+ tcp 7946 from \1\n\+ udp 7946 from \1\n\+ tcp 22 from 203\.0\.113\.7\/32\n\+ all traffic to 0\.0\.0\.0\/0\n$/,
    );
    expect((await cli(...create)).stdout).toMatch(/^lab \(sg-\w+\): unchanged\n$/);

    const allow = ['sg', 'allow', 'lab', '-port=8000-8080', '-from=10.1.2.3/8'];
    const rule = 'tcp 8000-8080 from 10.0.0.0/8\n';
    expect((await cli(...allow, '-dry-run')).stdout).toBe(`lab: AWS would allow ${rule}`);
    expect((await cli(...allow)).stdout).toBe(`lab: now allows ${rule}`);
    expect((await cli(...allow)).stdout).toBe(`lab: unchanged, allows ${rule}`);
    const removed = await cli('sg', 'revoke', 'lab', await ruleOf('lab', 'udp'));
    expect(removed.stdout, removed.stderr).toMatch(/^lab: removed udp 7946 from sg-\w+\n$/);

    expect((await cli(...create)).stdout).toMatch(
      /: changed\n\+ udp 7946 from sg-\w+\n- tcp 8000-8080 from 10\.0\.0\.0\/8\n$/,
    );
    expect((await cli('sg', 'ls')).stdout).toMatch(/^lab +sg-\w+ +vpc-\w+ +3 +1$/m);
    expect((await cli('sg', 'audit', '-fail-on=info', '-fix')).stdout).toMatch(
      /no interface uses this group\n\nNo rule change would fix this\.\n$/,
    );
    expect((await cli('sg', 'audit', '-fix')).stdout).toMatch(/are below -fail-on=high\.\n$/);
    expect((await cli('sg', 'rm', 'lab')).stderr).toMatch(/Add -yes to confirm/);
    expect((await cli('sg', 'rm', 'lab', '-yes')).stdout).toMatch(/^Removed .*"lab"/);
    expect((await cli('sg', 'show', 'lab')).code).toBe(4);
  });

  test('lets members connect only to each other and to HTTPS servers if egress is restricted', async () => {
    await cli(...create, '-tight-egress');

    const { stdout } = await cli('sg', 'show', 'lab');

    expect(
      stdout
        .match(/\bout +.*$/gm)
        ?.map((line) => line.replace(/^out +/, ''))
        .sort(),
    ).toEqual([
      'tcp 443 to 0.0.0.0/0',
      expect.stringMatching(/^tcp 7946 to sg-/),
      expect.stringMatching(/^udp 7946 to sg-/),
    ]);
  });

  test('is not left without its rules', async () => {
    aws.faults = [
      {
        action: 'AuthorizeSecurityGroupIngress',
        error: { status: 403, code: 'UnauthorizedOperation' },
      },
    ];

    const { code, stderr } = await cli(...create);

    expect(stderr).toMatch(/UnauthorizedOperation.*\n.*tserf aws policy/);
    expect(code).toBe(1);
    expect((await cli('sg', 'ls')).stdout).not.toMatch(/^lab /m);
  });

  test('is fully configured even if AWS is slow to recognize a new group', async () => {
    const unknown = (xml: string) =>
      xml.replace(/<securityGroupInfo>.*<\/securityGroupInfo>/s, '<securityGroupInfo/>');
    aws.faults = [{ action: 'DescribeSecurityGroups', times: 3, edit: unknown }];

    expect((await cli(...create)).code).toBe(0);

    expect((await cli(...create)).stdout).toMatch(/unchanged/);
  });
});

test.each([
  [['sg', 'create-gossip', 'x', '-ssh-from=0.0.0.0/0'], 2, /open port 22 to the world/],
  [
    ['sg', 'create-gossip', 'x', '-rpc-from=::/1', '-rpc-from=8000::/1'],
    2,
    /open port 7373 to the world/,
  ],
  [['sg', 'create-gossip', 'x', '-ssh-from=home'], 2, /invalid network "home"/],
  [['sg', 'create-gossip', 'theirs'], 5, /"theirs" was not created by tserf/],
  [['sg', 'rm', 'theirs', '-yes'], 5, /"theirs" was not created by tserf/],
  [['sg', 'allow', 'theirs', '-port=70000', '-from=self'], 2, /invalid port "70000"/],
  [['sg', 'revoke', 'theirs', 'sgr-1'], 4, /theirs has no rule "sgr-1"/],
  [['key', 'rm', 'theirs', '-yes'], 5, /"theirs" was not created by tserf/],
  [['key', 'rm', 'nobody', '-yes'], 4, /no key pair "nobody"/],
  [['acl', 'show', 'acl-1'], 4, /no network ACL "acl-1"/],
  [['acl', 'audit', '-cluster=nobody'], 4, /no instances in "nobody"/],
  [['acl', 'audit', '-subnet=subnet-1'], 4, /no subnet "subnet-1"/],
  [['ami', 'show', 'ami-1'], 4, /no image "ami-1"/],
  [['asg', 'show', 'web'], 4, /no scaling group "web"/],
])('%j is refused', async (args, code, text) => {
  await makeGroup('theirs');
  await moto.call('ec2', { Action: 'CreateKeyPair', KeyName: 'theirs' });

  const refusal = await cli(...args);

  expect(refusal.stderr).toMatch(text);
  expect(refusal.code).toBe(code);
});

test('an audit of hundreds of instances combines their groups, and closes open ports', {
  tags: ['nightly'],
}, async () => {
  await cli('sg', 'create-gossip', 'lab', '-cluster=lab');
  const groups = [(await show('sg', 'lab')).id, await makeGroup('a'), await makeGroup('b')];
  for (let number = 1; number <= 100; number++) await makeGroup(`unused-${number}`);
  await launch(300, {
    'SecurityGroupId.1': groups[0],
    'SecurityGroupId.2': groups[1],
    'SecurityGroupId.3': groups[2],
  });
  expect((await cli('sg', 'audit')).code).toBe(0);

  // Each rule covers less than 5% of the public address space.
  await cli('sg', 'allow', 'a', '-port=22', '-from=16.0.0.0/5');
  await cli('sg', 'allow', 'b', '-port=20-25', '-from=24.0.0.0/5');
  await cli('sg', 'revoke', 'lab', await ruleOf('lab', 'udp'));
  const found = await cli('sg', 'audit', '-fix');

  expect(found.code).toBe(7);
  expect(found.stdout).toMatch(
    /^high +[ab] \(sg-\w+\) and [ab] \(sg-\w+\): tcp 22 is open to 7 % of all public IPv4 addresses \(rules sgr-\w+, tcp \S+ from \S+\/5; sgr-\w+, tcp \S+ from \S+\/5\)$/m,
  );
  expect(found.stdout).toMatch(
    /^high +.*: members cannot reach each other, .*\(no rule allows udp 7946 from the group itself\)$/m,
  );
  expect(found.stdout).toMatch(/^info +unused-100 /m);
  expect(found.stdout.split('Suggested changes:\n')[1]?.trim().split('\n').sort()).toEqual([
    expect.stringMatching(/^sg-\w+: (allow udp 7946 from|remove rule sgr-)/),
    expect.stringMatching(/^sg-\w+: (allow udp 7946 from|remove rule sgr-)/),
  ]);
  expect((await cli('sg', 'audit')).code).toBe(7);
  expect((await cli('sg', 'audit', '-apply')).code).toBe(0);
  expect((await cli('sg', 'audit')).code).toBe(0);
});

test('an audit of network ACLs reports the deciding rule, and inserts another before it', async () => {
  const subnets: { id: string; network: string }[] = await list('subnet');
  const neighbours = subnets.sort((a, b) => (a.network < b.network ? -1 : 1)).slice(0, 2);
  for (const { id } of neighbours) {
    await launch(1, {
      SubnetId: id,
      'TagSpecification.1.ResourceType': 'instance',
      'TagSpecification.1.Tag.1.Key': 'tserf:cluster',
      'TagSpecification.1.Tag.1.Value': 'lab',
    });
  }
  const [{ id: acl }] = await list('acl');
  const audit = ['acl', 'audit', '-cluster=lab'];
  expect(await cli(...audit)).toEqual({ code: 0, stdout: 'Nothing found.\n', stderr: '' });

  await moto.call('ec2', {
    Action: 'CreateNetworkAclEntry',
    NetworkAclId: acl,
    RuleNumber: '90',
    Protocol: '17',
    RuleAction: 'deny',
    Egress: 'false',
    CidrBlock: '0.0.0.0/0',
    'PortRange.From': '7000',
    'PortRange.To': '8000',
  });
  const found = await cli(...audit, '-fix');

  expect(found.stdout).toBe(
    `high  ${acl}: gossip over UDP is blocked from 172.31.0.0/19 (rule 90, deny udp 7000-8000 from 0.0.0.0/0)\n\nSuggested changes:\n${acl}: add rule 89 (allow udp 7946 from 172.31.0.0/19)\n`,
  );
  expect(found.code).toBe(7);
  expect((await cli(...audit, '-apply')).code).toBe(0);
  expect((await cli('acl', 'show', acl)).stdout).toMatch(
    /^in +89 +allow udp 7946 from \S+\nin +90 +deny .*\nin +100 +allow all .*\nin +\* +deny everything else$/m,
  );
});

test('limits shows the available data even if some requests fail', async () => {
  const limits = async (...flags: readonly string[]) => {
    const { code, stdout, stderr } = await cli('limits', '-format=json', ...flags);
    const rows: Record<string, unknown>[] = JSON.parse(stdout);
    return { code, stderr, rows, row: (id: string) => rows.find((row) => row['code'] === id) };
  };

  const { code, row } = await limits();
  expect(row('L-F678F1CE')).toMatchObject({ value: 5, used: 1, percent: 20, source: 'default' });
  // The emulator has no quotas for this service, only account attributes.
  expect(row('L-0263D0A3')).toMatchObject({ value: 5, used: 0, percent: 0, source: 'account' });
  expect(row('L-CDE20ADC')).toMatchObject({ value: null, used: null, percent: null });
  expect(code).toBe(0);
  expect((await limits('-warn-at=20')).code).toBe(7);
  expect((await limits('-service=ec2,ebs')).rows).toHaveLength(4);

  const actions = [
    'DescribeAddresses',
    'DescribeInstances',
    'DescribeNetworkAcls',
    'DescribeNetworkInterfaces',
    'DescribeSecurityGroups',
    'DescribeSubnets',
    'DescribeVolumes',
    'DescribeVpcs',
  ];
  const refused = (action: string) => ({ action, error: { status: 403, code: 'AccessDenied' } });
  for (const action of actions) {
    aws.faults = [refused(action)];
    const { rows, stderr } = await limits();
    const known = rows.filter(({ value, used }) => value !== null || used !== null);
    expect(known.length, action).toBeGreaterThanOrEqual(8);
    expect(stderr, action).toMatch(/^Unknown values: .*AccessDenied/m);
  }
  aws.faults = [refused('ListAWSDefaultServiceQuotas')];
  expect((await limits()).row('L-2AFB9258')).toMatchObject({ value: 5, source: 'account' });
  const others = ['DescribeAccountAttributes', 'ListAWSDefaultServiceQuotas'];
  aws.faults = [...actions, ...others].map(refused);
  expect((await cli('limits')).code).toBe(1);
});

test('a private key is written only to its file, and a failure leaves nothing behind', async () => {
  const key = join(dir, 'lab.pem');
  const other = join(dir, 'other.pem');
  const made = await cli('key', 'create', 'lab', '-cluster=lab', `-out=${key}`);
  expect(made.code, made.stderr).toBe(0);
  expect(statSync(key).mode & 0o777).toBe(0o600);
  const secret = readFileSync(key, 'utf8');
  const publicKey = await run('ssh-keygen', ['-y', '-f', key]);
  expect(publicKey.code, publicKey.stderr).toBe(0);

  const taken = await cli('key', 'create', 'new', `-out=${key}`);
  expect([taken.code, readFileSync(key, 'utf8')]).toEqual([5, secret]);
  expect((await cli('key', 'create', 'lab', `-out=${other}`)).code).toBe(5);
  expect((await cli('key', 'create', 'new', `-out=${other}`, '-dry-run')).code).toBe(0);
  expect(existsSync(other)).toBe(false);

  writeFileSync(`${key}.pub`, publicKey.stdout);
  const importing = ['key', 'import', 'me', `${key}.pub`];
  expect((await cli(...importing)).stdout).toBe('me: public key imported\n');
  expect((await cli(...importing)).stdout).toBe('me: unchanged\n');
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', other]);
  expect((await cli('key', 'import', 'me', `${other}.pub`)).code).toBe(5);
  const mistaken = await cli('key', 'import', 'you', key);
  expect(mistaken.stderr).toMatch(/is not an OpenSSH public key.*\n.*\.pub$/m);
  expect((await cli('key', 'ls')).stdout.match(/^\w+ +key-\w+ +ed25519 /gm)).toHaveLength(2);
  expect((await cli('key', 'rm', 'lab', '-yes')).stdout).toBe('Removed "lab".\n');

  const lines = secret.split('\n').filter((line) => line !== '' && !line.startsWith('-----'));
  for (const line of lines) expect(emulator.output).not.toContain(line);
});

test('networks, images and scaling groups are listed', async () => {
  expect((await cli('vpc', 'ls')).stdout).toMatch(/^- +vpc-\w+ +yes +172\.31\.0\.0\/16$/m);
  expect((await cli('subnet', 'ls')).stdout).toMatch(
    /^- +subnet-\w+ +vpc-\w+ +us-east-1a +172\.31\.\d+\.0\/20 +\d+ +yes$/m,
  );
  const images = await cli('ami', 'ls', '-owner=099720109477', '-arch=arm64', '-name=ubuntu/*');
  expect(images.stdout.match(/^ami-\w+ /gm)).toEqual(['ami-0a000000000000003 ']);
  const image = await cli('ami', 'show', 'ami-0a000000000000003');
  expect(image.stdout).toMatch(/^architecture +arm64$/m);

  await moto.call('autoscaling', {
    Action: 'CreateLaunchConfiguration',
    LaunchConfigurationName: 'old',
    ImageId: 'ami-0a000000000000002',
    InstanceType: 't3.micro',
  });
  await moto.call('autoscaling', {
    Action: 'CreateAutoScalingGroup',
    AutoScalingGroupName: 'web',
    LaunchConfigurationName: 'old',
    MinSize: '1',
    MaxSize: '3',
    DesiredCapacity: '2',
    'AvailabilityZones.member.1': 'us-east-1a',
  });
  expect((await cli('lc', 'ls')).stdout).toMatch(/^old +ami-0a000000000000002 +t3\.micro +-$/m);
  expect((await cli('asg', 'ls')).stdout).toMatch(/^web +2 +2 +1 +3 +old$/m);
  const instances = (await cli('asg', 'show', 'web')).stdout;
  expect(instances.match(/^i-\w+ +us-east-1a +InService +yes$/gm)).toHaveLength(2);
});

/** Runs the CLI without retries, because the emulator always rejects some requests. */
const cli = (...args: readonly string[]): Promise<Finished> =>
  emulator.run(...args, '-max-attempts=1');

async function list(group: string) {
  return JSON.parse((await cli(group, 'ls', '-format=json')).stdout);
}

async function show(group: string, name: string) {
  return JSON.parse((await cli(group, 'show', name, '-format=json')).stdout);
}

/** Returns the ID of a group's rule for a protocol. */
async function ruleOf(name: string, protocol: string): Promise<string> {
  const { rules } = await show('sg', name);
  return rules.find((rule: Record<string, unknown>) => rule['protocol'] === protocol).id;
}

/** Creates a security group the way other tools would, and returns its ID. */
async function makeGroup(name: string): Promise<string> {
  const answer = await moto.call('ec2', {
    Action: 'CreateSecurityGroup',
    GroupName: name,
    GroupDescription: 'made by others',
  });
  return /<groupId>(sg-\w+)/.exec(answer)?.[1] ?? '';
}

async function launch(count: number, more: Readonly<Record<string, string>>): Promise<void> {
  await moto.call('ec2', {
    Action: 'RunInstances',
    ImageId: 'ami-0a000000000000002',
    InstanceType: 't3.micro',
    MinCount: `${count}`,
    MaxCount: `${count}`,
    ...more,
  });
}

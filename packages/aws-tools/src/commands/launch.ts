import {
  bool,
  choice,
  duration,
  integer,
  list,
  pairs,
  printLine,
  showText,
  text,
  toJson,
} from '@tserf/command';
import { formatJson, printResult } from '@tserf/command/experimental';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import { defineAwsCommand } from './common/client.js';
import { sshFlags } from './common/flags.js';
import { instanceTable } from './common/instances.js';
import { userDataFlags, userDataOf } from './common/user-data.js';

const goals = ['none', 'running', 'reachable', 'ssh'] as const;

export const command = defineAwsCommand({
  usage: 'aws launch [options]',
  description: [
    'Launches instances, names them after their cluster, and waits until both EC2 status checks have passed. If the launch fails, the new instances are terminated. If the command is killed, run it again to resume.',
    'Instances cost money until you remove them with "tserf aws down".',
  ],
  flags: {
    cluster: text('NAME', 'The cluster that the instances belong to.', 'tserf'),
    n: integer('N', 'Number of instances.', 1),
    type: text('TYPE', 'Instance type.', 't3.micro'),
    ami: text(
      'AMI',
      'ID of the image. Default: the newest Ubuntu 24.04 image for the instance type.',
    ),
    'ami-owner': text('ACCOUNT', 'Use the newest image from this owner that matches -ami-name.'),
    'ami-name': text('PATTERN', 'Image name pattern (* is a wildcard).'),
    sg: list('GROUP', 'A security group, by ID or name.'),
    subnet: text('SUBNET', 'The subnet. Default: a subnet in the default VPC.'),
    az: text('ZONE', 'The availability zone, such as eu-central-1a.'),
    'key-name': text('NAME', 'Name of the SSH key pair in AWS.'),
    'instance-profile': text(
      'NAME',
      'The IAM instance profile, which grants the instances their AWS permissions.',
    ),
    ...userDataFlags,
    tag: pairs('KEY=VALUE', 'An additional tag.'),
    wait: choice('STATE', 'The state to wait for.', goals, 'reachable'),
    timeout: duration('DURATION', 'Timeout for each stage of the wait. Default: 10m.', 600_000),
    ssh: bool('Open a shell on the first instance after the launch.', false),
    ...sshFlags,
    'client-token': text(
      'TOKEN',
      'Idempotency token. A second run with the same token reuses the instances from the first run. To resume a run that was killed on another machine, pass the tserf:run tag of its instances.',
    ),
    keep: bool('Keep the instances after a failure, for debugging.', false),
    'dry-run': bool('Validate and print the request without launching anything.', false),
    ...progressFlag,
  },
  examples: [
    [
      'tserf aws launch -cluster=lab -n=3 -sg=lab -key-name=me',
      'Launch three instances in a cluster.',
    ],
    [
      'tserf aws launch -cluster=lab -n=3 -sg=lab -instance-profile=tserf -agent=agent.yaml $packages',
      'Launch three agents that join each other. $packages holds any -agent-package flags.',
    ],
  ],
  check({ flags: { ami, 'ami-owner': owner, 'ami-name': name } }) {
    if ((owner === undefined) !== (name === undefined))
      return 'Expected -ami-owner and -ami-name together.';
    return ami !== undefined && owner !== undefined
      ? 'Expected either -ami, or -ami-owner and -ami-name.'
      : undefined;
  },
  async run(context, { tools, aws, signal }) {
    const { flags, io } = context;
    const { ami, 'ami-owner': owner, 'ami-name': name } = flags;
    const { user, 'identity-file': identityFile, port } = flags;
    if (flags.ssh && identityFile !== undefined) tools.checkKeyFile(identityFile);
    const userData = await userDataOf(tools, flags);
    for (const notice of userData?.notices ?? []) printLine(io.stderr, notice);
    if (flags.agent !== undefined && flags['instance-profile'] === undefined) {
      printLine(
        io.stderr,
        'Warning: without -instance-profile, the agents have no permission to find each other.',
      );
    }
    const settings = {
      cluster: flags.cluster,
      count: flags.n,
      type: flags.type,
      image: owner === undefined || name === undefined ? ami : { owner, name },
      groups: flags.sg,
      subnet: flags.subnet,
      zone: flags.az,
      key: flags['key-name'],
      instanceProfile: flags['instance-profile'],
      userData: userData?.script,
      tags: new Map(flags.tag),
    };
    const unfit = [...settings.tags.keys()].find((key) => !tools.fitsMetadata(key));
    if (unfit !== undefined) {
      printLine(
        io.stderr,
        `Warning: because of the tag "${showText(unfit)}", EC2 does not let the instances read their tags, which the setting ec2.tags needs.`,
      );
    }
    if (flags.agent !== undefined) {
      for (const warning of await tools.downloadWarnings(aws, settings, signal))
        printLine(io.stderr, `Warning: ${showText(warning)}.`);
    }
    const token = flags['client-token'];
    if (flags['dry-run']) {
      const plan = await tools.planLaunch(aws, settings, token ?? 'dry-run', signal);
      await tools.checkLaunch(aws, plan, signal);
      if (userData !== undefined) printLine(io.stderr, `User data:\n${userData.shown}`);
      printLine(io.stderr, 'AWS would accept this request:');
      const { UserData: _, ...request } = plan.request;
      printLine(io.stdout, formatJson(JSON.parse(JSON.stringify(request))));
      return 0;
    }
    const steps: { readonly name: string; readonly took_ms: number }[] = [];
    const printStep = stepPrinter(io, flags.progress);
    const instances = await tools.launchInstances(aws, settings, {
      signal,
      until: flags.ssh ? 'ssh' : flags.wait,
      timeoutMs: flags.timeout,
      sshPort: port,
      keepsOnFailure: flags.keep,
      token,
      onStep(step) {
        const { name, tookMs } = step;
        if (tookMs !== undefined) steps.push({ name, took_ms: tookMs });
        printStep(step);
      },
    });
    printResult(context, instanceTable(instances), { instances: toJson(instances), steps });
    const [first] = instances;
    if (!flags.ssh || first === undefined) return 0;
    return tools.openSsh(first, { user, identityFile, port });
  },
});

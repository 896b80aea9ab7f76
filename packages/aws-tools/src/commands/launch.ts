import {
  bool,
  choice,
  duration,
  formatJson,
  integer,
  list,
  pairs,
  printLine,
  printResult,
  text,
  toJson,
} from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import { defineAwsCommand } from './common/client.js';
import { sshFlags } from './common/flags.js';
import { instanceTable } from './common/instances.js';
import { userDataFlags, userDataOf } from './common/user-data.js';

const goals = ['none', 'running', 'reachable', 'ssh'] as const;

export const command = defineAwsCommand({
  usage: 'aws launch [options]',
  description: [
    'Launches instances, names them after their cluster, and waits until both status checks of AWS have passed. If something fails, the command terminates what it has launched. If it was killed, the same command continues.',
    'Instances cost money until you remove them with "tserf aws down".',
  ],
  flags: {
    cluster: text('NAME', 'The cluster that they belong to.', 'tserf'),
    n: integer('N', 'Number of instances.', 1),
    type: text('TYPE', 'Type of the instances.', 't3.micro'),
    ami: text('AMI', 'ID of the image. Default: the newest Ubuntu 24.04 for the type.'),
    'ami-owner': text('ACCOUNT', 'Choose the newest image of this owner by -ami-name.'),
    'ami-name': text('PATTERN', 'Name of the image, with * for any text.'),
    sg: list('GROUP', 'A security group, by ID or name.'),
    subnet: text('SUBNET', 'The subnet. Default: one of the default VPC.'),
    az: text('ZONE', 'The availability zone, such as eu-central-1a.'),
    'key-name': text('NAME', 'The key pair for ssh, by its name in AWS.'),
    'instance-profile': text(
      'NAME',
      'The IAM instance profile: what programs there may do in AWS.',
    ),
    ...userDataFlags,
    tag: pairs('KEY=VALUE', 'One more tag.'),
    wait: choice('STATE', 'How far to wait.', goals, 'reachable'),
    timeout: duration('DURATION', 'How long each of these may take. Default: 10m.', 600_000),
    ssh: bool('Then open a shell on the first instance.', false),
    ...sshFlags,
    'client-token': text(
      'TOKEN',
      'A second run with the same token finds the instances of the first instead of launching more. To continue a run that was killed on another machine, give the tag tserf:run of its instances.',
    ),
    keep: bool('After a failure, keep the instances, to look at them.', false),
    'dry-run': bool('Check everything, print the request, and launch nothing.', false),
    ...progressFlag,
  },
  examples: [
    [
      'tserf aws launch -cluster=lab -n=3 -sg=lab -key-name=me',
      'Launch three instances of a cluster.',
    ],
    [
      'tserf aws launch -cluster=lab -n=3 -sg=lab -instance-profile=tserf -agent=agent.yaml $packages',
      'Launch three agents that join each other. $packages holds the -agent-package flags.',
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

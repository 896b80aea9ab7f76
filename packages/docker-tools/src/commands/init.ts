import { bool, text, toJson } from '@tserf/command';
import { previewUp } from '../cluster/preview.js';
import { initCluster } from '../setup/init.js';
import { formatSetupDb } from '../setup/setup-db.js';
import { clusterJson } from './common/cluster-text.js';
import { creationFlags, creationOptions, noteUnchanged, planResult } from './common/creation.js';
import { defineEngineCommand } from './common/engine.js';

export const command = defineEngineCommand({
  usage: 'docker init [options] image n',
  description: [
    'Creates a cluster of n containers like "tserf docker cluster up", and writes two files: setup.db lists the containers with their addresses and interfaces, and setup.log records every step.',
    'The containers run nothing but agents. For other services, such as etcd, use "docker run".',
    'setup.db is written when all agents see each other. Compare it later with "tserf docker map -check=setup.db".',
  ],
  flags: {
    name: text('NAME', 'Name of the cluster.', 'dc'),
    dir: text('DIR', 'Where to write the files.', '.'),
    'ec2-metadata': bool('On an EC2 instance, also record its public name and address.', false),
    ...creationFlags,
  },
  examples: [['tserf docker init my/serf 5', 'Create five containers from an image.']],
  check: ({ args: [, count = ''] }) =>
    /^\d+$/.test(count) ? undefined : `invalid number: "${count}"`,
  async run(context, session) {
    const { args, flags, io } = context;
    const [image = '', count = ''] = args;
    const { engine } = session;
    const what = [engine, flags.name, Number(count), { image }] as const;
    if (flags['dry-run']) return planResult(await previewUp(...what));
    const creation = creationOptions(context, session);
    const options = { ...creation, dir: flags.dir, hasEc2Names: flags['ec2-metadata'] };
    const { cluster, setup } = await initCluster(...what, options);
    noteUnchanged(io, flags.name, creation);
    const veths = new Map(setup.rows.map(({ node, veth }) => [node, veth]));
    const nodes = toJson(cluster.nodes.map((node) => ({ ...node, veth: veths.get(node.name) })));
    return { text: formatSetupDb(setup).trimEnd(), json: { ...clusterJson(cluster), nodes } };
  },
});

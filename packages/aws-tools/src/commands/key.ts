import { commandTable, defineCommandGroup, isConfirmed, text, yesFlag } from '@tserf/command';
import { OperationError } from '@tserf/core/internal';
import { defineAwsCommand } from './common/client.js';
import { dryRunFlag, newClusterFlag } from './common/flags.js';
import { defineList } from './common/list.js';

const keyCreate = defineAwsCommand({
  usage: 'aws key create -out=FILE [options] name',
  description:
    'Lets AWS make a key pair, and writes the private key to a new file that only you can read. It is never printed, and AWS does not keep it.',
  flags: {
    out: text('FILE', 'The new file for the private key.'),
    ...newClusterFlag,
    ...dryRunFlag,
  },
  examples: [
    ['tserf aws key create lab -cluster=lab -out=lab.pem', 'Make a key pair for a cluster.'],
  ],
  check: ({ flags }) => (flags.out === undefined ? 'missing option: -out' : undefined),
  async run({ args: [name = ''], flags }, { tools, aws }) {
    const { out: file = '', cluster, 'dry-run': isDryRun } = flags;
    await tools.createKeyPair(aws, name, file, { cluster, isDryRun });
    const text = isDryRun
      ? `AWS would make "${name}".`
      : `Made "${name}". The private key is in ${file}.`;
    return { text, json: { name, file, dry_run: isDryRun } };
  },
});

const keyImport = defineAwsCommand({
  usage: 'aws key import [options] name file.pub',
  description: 'Gives AWS the public key of a pair that you have. The private key stays with you.',
  flags: { ...newClusterFlag, ...dryRunFlag },
  examples: [['tserf aws key import me ~/.ssh/id_ed25519.pub', 'Use your own key.']],
  async run({ args: [name = '', file = ''], flags }, { tools, aws, signal }) {
    const { cluster, 'dry-run': isDryRun } = flags;
    const isNew = await tools.importKeyPair(aws, name, file, { cluster, isDryRun, signal });
    const done = isDryRun ? 'AWS would accept it' : 'AWS has the public key';
    const text = `${name}: ${isNew ? done : 'unchanged'}`;
    return { text, json: { name, new: isNew, dry_run: isDryRun } };
  },
});

const keyLs = defineList({
  usage: 'aws key ls [options]',
  description: 'Lists the key pairs of a region.',
  read: ({ tools, aws, signal }) => tools.listKeyPairs(aws, signal),
  titles: ['NAME', 'KEY', 'TYPE', 'FINGERPRINT'],
  row: ({ id, name, type, fingerprint }) => [name, id, type, fingerprint],
});

const keyRm = defineAwsCommand({
  usage: 'aws key rm [options] name',
  description:
    'Removes a key pair that tserf has created or imported. Instances that run with it keep it, and your file stays.',
  flags: { ...yesFlag, ...dryRunFlag },
  async run({ args: [name = ''], flags, io }, { tools, aws, signal }) {
    const found = (await tools.listKeyPairs(aws, signal)).find((pair) => pair.name === name);
    if (found === undefined) {
      const remedy = '"tserf aws key ls" lists those of the region';
      throw new OperationError('NOT_FOUND', `there is no key pair "${name}"`, { remedy });
    }
    if (flags['dry-run']) {
      await tools.removeKeyPair(aws, found, { isDryRun: true, signal });
      return { text: `AWS would remove "${name}".`, json: { would_remove: name } };
    }
    if (!(await isConfirmed(io, `Remove the key pair "${name}"?`, flags.yes))) return 1;
    await tools.removeKeyPair(aws, found, { signal });
    return { text: `Removed "${name}".`, json: { removed: name } };
  },
});

export const command = defineCommandGroup({
  name: 'aws key',
  description:
    'Looks after key pairs, with which people log in to instances by SSH. Better import your own than create one: then the private key never leaves your computer.',
  commands: commandTable({
    create: ['Lets AWS make a key pair, and saves the private key', async () => keyCreate],
    import: ['Gives AWS the public key of a pair that you have', async () => keyImport],
    ls: ['Lists key pairs', async () => keyLs],
    rm: ['Removes a key pair that tserf has created', async () => keyRm],
  }),
});

import { commandTable, defineCommandGroup, isConfirmed, text, yesFlag } from '@tserf/command';
import { OperationError } from '@tserf/core/internal';
import { defineAwsCommand } from './common/client.js';
import { dryRunFlag, newClusterFlag } from './common/flags.js';
import { defineList } from './common/list.js';

const keyCreate = defineAwsCommand({
  usage: 'aws key create -out=FILE [options] name',
  description:
    'Creates a key pair in AWS and writes the private key to a new file that only you can read. The key is never printed, and AWS does not store it.',
  flags: {
    out: text('FILE', 'The file to write the private key to. It must not exist yet.'),
    ...newClusterFlag,
    ...dryRunFlag,
  },
  examples: [
    ['tserf aws key create lab -cluster=lab -out=lab.pem', 'Create a key pair for a cluster.'],
  ],
  check: ({ flags }) => (flags.out === undefined ? 'missing option: -out' : undefined),
  async run({ args: [name = ''], flags }, { tools, aws }) {
    const { out: file = '', cluster, 'dry-run': isDryRun } = flags;
    await tools.createKeyPair(aws, name, file, { cluster, isDryRun });
    const text = isDryRun
      ? `AWS would create "${name}".`
      : `Created "${name}". The private key is in ${file}.`;
    return { text, json: { name, file, dry_run: isDryRun } };
  },
});

const keyImport = defineAwsCommand({
  usage: 'aws key import [options] name file.pub',
  description: 'Uploads an existing public key to AWS. The private key stays on your machine.',
  flags: { ...newClusterFlag, ...dryRunFlag },
  examples: [['tserf aws key import me ~/.ssh/id_ed25519.pub', 'Use your own key.']],
  async run({ args: [name = '', file = ''], flags }, { tools, aws, signal }) {
    const { cluster, 'dry-run': isDryRun } = flags;
    const isNew = await tools.importKeyPair(aws, name, file, { cluster, isDryRun, signal });
    const done = isDryRun ? 'AWS would accept it' : 'public key imported';
    const text = `${name}: ${isNew ? done : 'unchanged'}`;
    return { text, json: { name, new: isNew, dry_run: isDryRun } };
  },
});

const keyLs = defineList({
  usage: 'aws key ls [options]',
  description: 'Lists the key pairs in a region.',
  read: ({ tools, aws, signal }) => tools.listKeyPairs(aws, signal),
  titles: ['NAME', 'KEY', 'TYPE', 'FINGERPRINT'],
  row: ({ id, name, type, fingerprint }) => [name, id, type, fingerprint],
});

const keyRm = defineAwsCommand({
  usage: 'aws key rm [options] name',
  description:
    'Removes a key pair that tserf created or imported. Running instances keep the key, and your local key file is not deleted.',
  flags: { ...yesFlag, ...dryRunFlag },
  async run({ args: [name = ''], flags, io }, { tools, aws, nameAccount, signal }) {
    await nameAccount();
    const found = (await tools.listKeyPairs(aws, signal)).find((pair) => pair.name === name);
    if (found === undefined) {
      const remedy = '"tserf aws key ls" lists the key pairs in the region';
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
    'Manages the key pairs used to log in to instances over SSH. Prefer importing your own key to creating one, so that the private key never leaves your machine.',
  commands: commandTable({
    create: ['Creates a key pair and saves the private key', async () => keyCreate],
    import: ['Uploads an existing public key', async () => keyImport],
    ls: ['Lists key pairs', async () => keyLs],
    rm: ['Removes a key pair that tserf created', async () => keyRm],
  }),
});

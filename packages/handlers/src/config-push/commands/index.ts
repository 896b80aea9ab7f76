import {
  bool,
  CommandError,
  commandTable,
  defineAgentCommand,
  printLine,
  showText,
  showValue,
  text,
} from '@tserf/command';
import { defineRolloutCommand } from '@tserf/rollout/commands';
import { recipientsFlags } from '../../shared/recipients/choose-recipients.js';
import { adminAction, kind, protocol } from '../protocol.js';
import { encrypt, refuseKnownSecret } from './encrypt.js';
import { withMissedNodes } from './missed-nodes.js';
import { readFiles, resourceOf, versionOf } from './read-files.js';
import { trustWarnings } from './trust-warnings.js';

export const command = defineRolloutCommand(kind, {
  arguments: 'file ...',
  description: [
    'Writes a file to the nodes that accept its path, a batch at a time: each validates it, replaces the old file atomically, reloads its service, and checks it. If a node fails, all nodes return to the file that they had. Nodes that are away, or join later, get the file by themselves. Exits with 0 when all live nodes have it.',
    'With several files, or one directory, -path is a directory. All files are validated, then all are replaced before one reload, and the change succeeds or is undone as a whole. A file that an earlier push of the directory has created, and that is no longer in it, is removed. In a directory, .tserfignore works like .gitignore.',
    'The agents need the plugin config-push, whose configuration says which files they accept.',
  ],
  flags: {
    path: text(
      'PATH',
      'Where the nodes put the file, or the directory for the files: an absolute path.',
    ),
    mode: text(
      'MODE',
      'Mode of the file, such as 640. Default: that of the old file, or 644, or 755 for an executable.',
    ),
    owner: text('USER:GROUP', 'Owner of the file. Default: that of the old file.'),
    validate: text(
      'COMMAND',
      'Must succeed before the file replaces the old one; {} is the new file. Default: the command in the configuration of the node.',
    ),
    reload: text(
      'COMMAND',
      'Runs after the file was replaced. Default: the command in the configuration of the node.',
    ),
    template: bool('The file is a Liquid template that contains the members.', false),
    overwrite: bool('Also replace the file where somebody has changed it by hand.', false),
    secret: bool(
      'Encrypt the file for its recipients, whose keys you confirm once. Its default mode is 600.',
    ),
    ...recipientsFlags,
  },
  argument: 'file',
  examples: [
    [
      'tserf push haproxy.cfg -to role=lb -path=/etc/haproxy/haproxy.cfg',
      'Update the load balancers.',
    ],
    ['tserf push tls.crt tls.key -secret -path=/etc/ssl/shop/', 'Change two files together.'],
    ['tserf push etc/tserf/ -path=/etc/tserf -dry-run', 'Show what a directory would change.'],
    ['tserf push -secret db.env -to role=db -path=/etc/db.env', 'Send a password.'],
  ],
  check({ flags: { path, secret, template } }) {
    if (secret && template) return 'A secret cannot be a template.';
    return path === undefined ? 'Give the -path on the nodes.' : undefined;
  },
  failure: 'Error pushing the file',
  exampleResource: '/etc/haproxy/haproxy.cfg',
  otherActions: [adminAction],
  commands: commandTable({ key: ["Shows this node's key for secrets", async () => showKey] }),
  resource: ({ args, flags }) => resourceOf(args, flags.path ?? ''),
  async update(context, { client, resource, signedAction, limits }) {
    const { flags, args, io } = context;
    const { to, mode, owner, validate, reload, secret } = flags;
    const plain = await readFiles(args, resource, limits);
    if (secret === undefined) await refuseKnownSecret(context, resource, plain);
    if (secret && signedAction === undefined)
      throw new CommandError('a secret needs signed commands (see "tserf init")');
    const encrypted = secret
      ? await encrypt(context, client, { path: resource, to }, plain)
      : undefined;
    const { files = plain, hints: secretFor } = encrypted ?? {};
    if (signedAction === adminAction) {
      const text = `${Buffer.from(files[0]?.bytes ?? [])}`;
      for (const warning of await trustWarnings(client, resource, text))
        printLine(io.stderr, showText(`Warning: ${warning}`));
    }
    const { template: isTemplate, overwrite: overwrites } = flags;
    return {
      ...versionOf(resource, files, limits),
      content: { isTemplate, overwrites, mode, owner, validate, reload, secretFor },
      params: { isPlain: secret === false },
    };
  },
  review: withMissedNodes,
});

const showKey = defineAgentCommand({
  usage: 'push key [options]',
  description:
    'Prints the public key with which this agent receives secrets. Run it on the node itself, and compare the key with the one that "tserf push -secret" shows.',
  examples: [['tserf push key', 'Show the key of this node.']],
  failure: 'Error asking for the key',
  async run(_, client) {
    const key = await client.call(protocol.requests.key, {});
    return { text: showValue(key), json: { key } };
  },
});

import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { errorText } from '@tserf/agent/plugin';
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
import { fileLimitBytes } from '../file-content.js';
import { adminAction, kind, protocol } from '../protocol.js';
import { withMissedNodes } from './missed-nodes.js';
import { recipientsFlags } from './secrets/choose-recipients.js';
import { encrypt, refuseKnownSecret } from './secrets/encrypt.js';
import { trustWarnings } from './trust-warnings.js';

export const command = defineRolloutCommand(kind, {
  arguments: 'file',
  description: [
    'Writes a file to the nodes that accept its path, a batch at a time: each validates it, replaces the old file atomically, reloads its service, and checks it. If a node fails, all nodes return to the file that they had. Nodes that are away, or join later, get the file by themselves. Exits with 0 when all live nodes have it.',
    'The agents need the plugin config-push, whose configuration says which files they accept.',
  ],
  flags: {
    path: text('PATH', 'Where the nodes put the file: an absolute path.'),
    mode: text('MODE', 'Mode of the file, such as 640. Default: that of the old file, or 644.'),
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
      'tserf push haproxy.cfg -to role=lb -path /etc/haproxy/haproxy.cfg',
      'Update the load balancers.',
    ],
    ['tserf push -secret db.env -to role=db -path /etc/db.env', 'Send a password.'],
  ],
  check({ flags: { path, secret, template } }) {
    if (secret && template) return 'A secret cannot be a template.';
    return path === undefined ? 'Give the -path on the nodes.' : undefined;
  },
  failure: 'Error pushing the file',
  exampleResource: '/etc/haproxy/haproxy.cfg',
  otherActions: [adminAction],
  commands: commandTable({ key: ["Shows this node's key for secrets", async () => showKey] }),
  resource: ({ flags }) => flags.path ?? '',
  async update(context, { client, signedAction }) {
    const { flags, args, io } = context;
    const { path = '', to, mode, owner, validate, reload, secret } = flags;
    if (secret === undefined) await refuseKnownSecret(context, path);
    const plain = await readSmallFile(args[0] ?? '');
    if (secret && signedAction === undefined)
      throw new CommandError('a secret needs signed commands (see "tserf init")');
    const encrypted = secret ? await encrypt(context, client, { path, to }, plain) : undefined;
    const { bytes = plain, hints: secretFor } = encrypted ?? {};
    if (signedAction === adminAction)
      for (const warning of await trustWarnings(client, path, `${Buffer.from(bytes)}`))
        printLine(io.stderr, showText(`Warning: ${warning}`));
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    const { template: isTemplate, overwrite: overwrites } = flags;
    return {
      version: sha256.slice(0, 8),
      content: { isTemplate, overwrites, mode, owner, validate, reload, secretFor },
      file: bytes,
      sha256,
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

async function readSmallFile(path: string): Promise<Uint8Array> {
  try {
    const { size } = await stat(path);
    if (size <= fileLimitBytes) return await readFile(path);
  } catch (error) {
    throw new CommandError(errorText(error));
  }
  throw new CommandError(`${path} is larger than 16 MiB`);
}

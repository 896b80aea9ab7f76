import { decodeText } from '@tserf/agent/experimental';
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
import { original } from '../file-content.js';
import { adminAction, kind, protocol } from '../protocol.js';
import { chooseModes } from './choose-modes.js';
import { encrypt, refuseKnownSecret } from './encrypt.js';
import { withMissedNodes } from './missed-nodes.js';
import { type LocalFile, readFiles, resourceOf, versionOf } from './read-files.js';
import { trustWarnings } from './trust-warnings.js';

export const command = defineRolloutCommand(kind, {
  arguments: 'file ...',
  description: [
    'Writes a file in batches to the nodes that accept its path. Each node validates the file, replaces the old one atomically, reloads its service, and runs a health check. If a node fails, all nodes roll back to their previous file. Nodes that are offline or join later get the file automatically. Exits with 0 when all live nodes have it.',
    'With several files, or one directory, -path is a directory. All files are validated, then all are replaced before a single reload, and the change succeeds or is rolled back as a unit. Previously pushed files that are no longer in the directory are removed from the nodes. In a directory, .tserfignore works like .gitignore.',
    'The agents must run the config-push plugin, whose configuration lists the files that they accept.',
  ],
  flags: {
    path: text(
      'PATH',
      'Absolute destination path on the nodes: the file, or the directory for several files.',
    ),
    mode: text(
      'MODE',
      'Mode of the file, such as 640. Default: the existing mode, or 644 for a new file (755 if it is executable). The first push of a path makes it no more readable than its source.',
    ),
    owner: text('USER:GROUP', 'Owner of the file. Default: the existing owner.'),
    validate: text(
      'COMMAND',
      'Command that must succeed before the old file is replaced; {} is the path of the new file. Default: the command configured on the node.',
    ),
    reload: text(
      'COMMAND',
      'Command to run after the file is replaced. Default: the command configured on the node.',
    ),
    template: bool('Render the file on each node as a Liquid template, using the member list.'),
    overwrite: bool(
      'Replace the file even on nodes where it was edited by hand. They keep a copy.',
      false,
    ),
    secret: bool(
      'Encrypt the file for the target nodes. You confirm the key of each node on first use. The mode defaults to 600.',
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
    return path === undefined ? 'Specify the destination on the nodes with -path.' : undefined;
  },
  failure: 'Error pushing the file',
  exampleResource: '/etc/haproxy/haproxy.cfg',
  original: {
    ...original,
    description:
      'what each node had before the first push, which removes the files that pushes have created',
  },
  otherActions: [adminAction],
  commands: commandTable({
    key: ["Shows this node's public key for secrets", async () => showKey],
  }),
  allowsRejections: ({ flags }) => flags.secret === true && flags['new-recipients'] === 'skip',
  resource: ({ args, flags }) => resourceOf(args, flags.path ?? ''),
  async update(context, { client, resource, signedAction, limits }) {
    const { flags, args, io } = context;
    const { to, mode, owner, validate, reload, secret } = flags;
    const read = await readFiles(args, resource, limits);
    const plain = signedAction === adminAction ? read.map(asUtf8) : read;
    if (secret === undefined) await refuseKnownSecret(context, resource, plain);
    if (secret && signedAction === undefined)
      throw new CommandError('secrets require signed commands (see "tserf init")');
    const encrypted = secret
      ? await encrypt(context, client, { path: resource, to }, plain)
      : undefined;
    const { files = plain, hints: secretFor } = encrypted ?? {};
    if (signedAction === adminAction) {
      const text = `${Buffer.from(files[0]?.bytes ?? [])}`;
      for (const warning of await trustWarnings(client, resource, text))
        printLine(io.stderr, showText(`Warning: ${warning}`));
    }
    // A trust file has only public keys, and a revocation must not depend on who knows its mode.
    const hasMode = mode !== undefined || secret || signedAction === adminAction;
    const chosen = hasMode ? undefined : await chooseModes(client, { resource, to }, files);
    for (const note of chosen?.notes ?? []) printLine(io.stderr, showText(note));
    const { template: isTemplate = false, overwrite: overwrites } = flags;
    const omitsTemplate = flags.template === undefined && !secret && plain.some(looksLikeTemplate);
    return {
      ...versionOf(resource, files, limits, chosen?.modes),
      content: { isTemplate, overwrites, mode, owner, validate, reload, secretFor },
      params: { isPlain: secret === false, omitsTemplate, to },
    };
  },
  review: withMissedNodes,
});

function looksLikeTemplate({ bytes }: LocalFile): boolean {
  return /\{[{%]/.test(decodeText(bytes, 'none'));
}

/** The nodes append a line in UTF-8 to a trust file. */
function asUtf8(file: LocalFile): LocalFile {
  return { ...file, bytes: Buffer.from(decodeText(file.bytes, 'none')) };
}

const showKey = defineAgentCommand({
  usage: 'push key [options]',
  description:
    'Prints the public key used to encrypt secrets for this agent. Run it on the node itself, and compare the key with the one that "tserf push -secret" shows.',
  examples: [['tserf push key', "Show this node's key."]],
  failure: 'Error retrieving the key',
  async run(_, client) {
    const key = await client.call(protocol.requests.key, {});
    return { text: showValue(key), json: { key } };
  },
});

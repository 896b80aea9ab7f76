import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { errorText } from '@tserf/core/internal';
import type { PushCommand } from '@tserf/handlers/config-push';
import { defineCommandGroup } from '../command.js';
import { bool, text } from '../flags.js';
import { CommandError } from '../output.js';
import { orderFlags, orderOf, pushKind, rolloutCommands, startRollout } from '../rollouts.js';
import { defineAgentCommand } from '../rpc.js';
import type { Request } from '../signing/rollout-orders.js';

const fileLimitBytes = 16 * 1_024 * 1_024;

const send = defineAgentCommand({
  usage: 'push [options] file',
  description: [
    'Writes a file to the nodes that accept its path, a batch at a time: each validates it, replaces the old file in one step, reloads its service, and checks it. If a node fails, all nodes return to the file that they had. Nodes that are away, or join later, get the file by themselves. Exits with 0 when all living nodes have it.',
    'The agents need the plugin config-push, whose configuration says which files they accept.',
  ],
  flags: {
    path: text('PATH', 'Where the nodes put the file: an absolute path.'),
    ...orderFlags,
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
  },
  argument: 'file',
  examples: [
    [
      'tserf push haproxy.cfg -to role=lb -path /etc/haproxy/haproxy.cfg',
      'Update the load balancers.',
    ],
  ],
  check: ({ flags: { path } }) => (path === undefined ? 'Give the -path on the nodes.' : undefined),
  failure: 'Error pushing the file',
  async run(context, client) {
    const { flags, args } = context;
    const { path: item = '', mode, owner, validate, reload, template, overwrite } = flags;
    const [path = ''] = args;
    const file = { isTemplate: template, overwrites: overwrite, mode, owner, validate, reload };
    const bytes = await readSmallFile(path);
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    const command = {
      ...orderOf(flags, item),
      version: sha256.slice(0, 8),
      file,
    } satisfies PushCommand;
    const content: Request['content'] = (offered) => ({
      ...file,
      file: { ...(offered['file'] as object), sha256 },
    });
    return startRollout(context, client, pushKind, {
      item,
      request: () => ({ command, bytes, content }),
    });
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

export const push = defineCommandGroup({
  name: 'push',
  otherwise: send,
  description: [],
  commands: rolloutCommands(pushKind),
});

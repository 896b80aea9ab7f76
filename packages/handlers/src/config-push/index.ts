import { defineHandler, type HandlerDefinition } from '@tserf/agent';
import { servicesQuery } from '@tserf/core/internal';
import { z } from 'zod';
import { commandSchemas, orderCommandShape } from '../rollout/commands.js';
import { RolloutPlugin } from '../rollout/plugin.js';
import { readCommand } from '../shared/json.js';
import { fileContentSchema } from './file-content.js';
import { fileItem } from './file-item.js';
import { options } from './options.js';
import { renderTemplate } from './template.js';
import { TemplateMembers } from './template-members.js';
import { trustFileAt } from './trust-file.js';

/** What `tserf push` asks the plugin of its agent, as JSON. */
const commandSchema = z.discriminatedUnion('type', [
  /** The item is the path on the nodes. The JSON ends with a newline, and the file follows. */
  z.object({ ...orderCommandShape, file: fileContentSchema.omit({ file: true }) }),
  ...commandSchemas,
]);

export type PushCommand = Readonly<z.input<typeof commandSchema>>;

const queryName = '_serf_tserf_config-push';

/** Writes files that `tserf push` sends, and keeps them current when members change. */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'config-push',
  privileged: true,
  takesOrders: true,
  reads: ['status', 'progress', 'history'],
  options,
  on: [
    'member-join',
    'member-leave',
    'member-failed',
    'member-update',
    'member-reap',
    `query:${queryName}`,
    `query:${queryName}-file`,
    `query:${servicesQuery}`,
  ],
  async setup(first) {
    let context = first;
    const plugin = await RolloutPlugin.open(context, {
      name: 'push',
      queryName,
      files: { folder: 'files', limitBytes: 16 * 1_024 ** 2 },
      action: (path) => (trustFileAt(path, context) ? 'admin' : 'push'),
      item: (path) => fileItem(path, { context, files, members, tidy }),
    });
    const { files, rollouts } = plugin;
    const members = new TemplateMembers(context, () => rollouts.refresh());
    const tidy = () => files.keepOnly(plugin.neededFiles);
    rollouts.start();

    return {
      reconfigure(next) {
        context = next;
        rollouts.configured();
      },
      onMembers({ type }) {
        if (type === 'member-join') rollouts.membersJoined();
        members.changed();
      },
      onQuery: (query) => plugin.answer(query),
      async onRequest({ payload }) {
        const { command, content } = readCommand(commandSchema, payload);
        if (command.type !== 'order') return JSON.stringify((await plugin.run(command)) ?? null);
        if (command.file.isTemplate)
          await renderTemplate(new TextDecoder().decode(content), context);
        const file = await files.add([content]);
        return JSON.stringify(await plugin.order(command, async () => ({ ...command.file, file })));
      },
      async stop() {
        members.stop();
        await plugin.stop();
      },
    };
  },
});
export default handler;

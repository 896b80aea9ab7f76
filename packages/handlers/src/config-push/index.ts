import { defineHandler, type HandlerDefinition, z } from '@tserf/agent/plugin';
import type { Spec } from '@tserf/rollout';
import { commandSchemas, onCommand, RolloutPlugin, specCommandShape } from '@tserf/rollout';
import { fileContentSchema, pathProblem } from './file-content.js';
import { fileResource } from './file-resource.js';
import { options, ruleFor } from './options.js';
import { askForKeys, keyQuery } from './secret/claimed-keys.js';
import { hostProofIn, keyStatement } from './secret/host-proof.js';
import { makeNodeKey, nodeKeyIn } from './secret/node-key.js';
import { renderTemplate } from './template.js';
import { TemplateMembers } from './template-members.js';
import { trustFileAt } from './trust-file.js';

export type { ClaimedKeys } from './secret/claimed-keys.js';

/** What `tserf push` asks the plugin of its agent, as JSON. */
const commandSchema = z.discriminatedUnion('type', [
  /** The resource is the path on the nodes. The JSON ends with a newline, and the file follows. */
  z.object({
    ...specCommandShape,
    file: fileContentSchema.omit({ file: true }),
    /** The user means it, even if the path has a secret. */
    isPlain: z.boolean().optional(),
  }),
  /** The public key of this node. */
  z.object({ type: z.literal('key') }),
  /** Answers with `ClaimedKeys`. */
  z.object({
    type: z.literal('keys'),
    resource: specCommandShape.resource,
    to: specCommandShape.to,
  }),
  ...commandSchemas,
]);

export type PushCommand = Readonly<z.input<typeof commandSchema>>;

const queryName = '_serf_tserf_config-push';

/** Writes files that `tserf push` sends, and keeps them current when members change. */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'config-push',
  privileged: true,
  takesSignedCommands: { unless: 'unsigned' },
  reads: ['status', 'history', 'key'],
  options,
  on: [
    'member-join',
    'member-leave',
    'member-failed',
    'member-update',
    'member-reap',
    `query:${queryName}`,
    `query:${queryName}-file`,
    `query:${keyQuery}`,
  ],
  async setup(context) {
    // With a full disk, the first use tries again and reports the error.
    await makeNodeKey(context.dir).catch(() => {});
    const key = nodeKeyIn(context.dir);
    const proofOf = hostProofIn(context.dir);
    const specs = (): readonly Spec[] => rollouts.specs;
    const plugin = await RolloutPlugin.open(context, {
      name: 'push',
      queryName,
      files: { dir: 'files', limitBytes: 16 * 1_024 ** 2 },
      action: (path) => (trustFileAt(path, context) ? 'admin' : 'push'),
      resource: (path) => fileResource(path, { context, files, members, key, specs, prune }),
    });
    const { files, engine: rollouts } = plugin;
    const members = new TemplateMembers(context, () => rollouts.refresh());
    const prune = () => files.keepOnly(plugin.neededFiles);
    rollouts.start();

    return {
      reconfigure: () => rollouts.configured(),
      onMembers({ type }) {
        if (type === 'member-join') rollouts.membersJoined();
        members.changed();
      },
      async onQuery(query) {
        if (query.name !== keyQuery) return plugin.answer(query);
        const isAccepted =
          pathProblem(query.text) === undefined && ruleFor(query.text, context.options);
        if (!isAccepted) return '-';
        const { publicKey } = await key();
        const cluster = context.operators?.policy.cluster ?? '';
        const statement = keyStatement({ cluster, node: context.self.name, key: publicKey });
        return [publicKey, ...(await proofOf(statement, context.options.root))].join(' ');
      },
      onRequest: onCommand(commandSchema, async (command, content) => {
        if (command.type === 'key') return (await key()).publicKey;
        if (command.type === 'keys') return askForKeys(context, command);
        if (command.type !== 'spec') return plugin.run(command);
        const isSecret = ({ resource, content }: Spec) =>
          resource === command.resource && content?.['secretFor'] !== undefined;
        if (!command.isPlain && command.file.secretFor === undefined && specs().some(isSecret))
          throw new Error(
            `${command.resource} was a secret before: give -secret, or -secret=false`,
          );
        if (command.file.isTemplate)
          await renderTemplate(new TextDecoder().decode(content), context);
        const file = await files.add([content]);
        return plugin.spec(command, async () => ({ ...command.file, file }));
      }),
      async stop() {
        members.stop();
        await plugin.stop();
      },
    };
  },
});
export default handler;

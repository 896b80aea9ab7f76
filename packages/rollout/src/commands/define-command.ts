import {
  type Command,
  commandTable,
  countNodes,
  defineAgentCommand,
  defineCommandGroup,
  type FlagTable,
  type RpcClient,
  type SignerContext,
  showValue,
  signerFlags,
} from '@tserf/command';
import type { Content, RolloutKind } from '../protocol/kind.js';
import { rollbackPlan } from '../protocol/requests.js';
import type { RolloutCommandDefinition, Update, UpdateContext } from './definition.js';
import { batchFlag, updateFlags } from './flags.js';
import { followRollout } from './follow.js';
import { statusResult } from './status.js';
import { Submitter } from './submit.js';

type Definition = RolloutCommandDefinition<FlagTable, Content>;

/**
 * Defines `tserf COMMAND RESOURCE VERSION` for a kind, with the subcommands `rollback`, `status`, `unlock` and `forget`. All of them come
 * with help, signing, progress and `-format=json`. Export the result as `command` from the module that package.json names in
 * `tserf.commands`.
 *
 * @example
 * export const command = defineRolloutCommand(kind, {
 *   description: 'Rolls out a feature flag.',
 *   flags: { percent: integer('N', 'The share of users who get the feature.', 100) },
 *   update: ({ flags }) => ({ content: { percent: flags.percent } }),
 * });
 */
export function defineRolloutCommand<
  C extends Content,
  const Flags extends FlagTable = Record<never, never>,
>(kind: RolloutKind<C>, definition: RolloutCommandDefinition<Flags, NoInfer<C>> = {}): Command {
  // The flags are typed for the author's functions only; from here on, they are passed through.
  const untyped = definition as unknown as Definition;
  const subcommands = commandTable({
    rollback: ['Restores the previous version', async () => rollbackCommand(kind, untyped)],
    status: ['Shows what each node has', async () => statusCommand(kind, untyped)],
    unlock: ['Stops the running rollout', async () => unlockCommand(kind, untyped)],
    forget: [`Stops managing one ${kind.noun}`, async () => forgetCommand(kind, untyped)],
  });
  return defineCommandGroup({
    name: kind.command,
    description: [],
    commands: [...subcommands, ...(definition.commands ?? [])],
    otherwise: updateCommand(kind, untyped),
  });
}

function updateCommand(kind: RolloutKind, definition: Definition): Command {
  const { command, noun } = kind;
  const { argument, examples, review } = definition;
  return defineAgentCommand({
    usage: `${command} [options] ${definition.arguments ?? `${noun} version`}`,
    description:
      definition.description ??
      `Rolls out a version of one ${noun}, a batch of nodes at a time. If a node fails, all nodes roll back. Nodes that are down, or join later, get the version by themselves.`,
    ...(examples !== undefined && { examples }),
    flags: { ...definition.flags, ...updateFlags },
    ...(argument !== undefined && { argument }),
    failure: definition.failure ?? 'Error starting the rollout',
    check: (context) => definition.check?.(context as UpdateContext<FlagTable>),
    async run(context, client) {
      const { args, flags } = context;
      const own = context as UpdateContext<FlagTable>;
      const resource = definition.resource?.(own) ?? args[0] ?? '';
      const submitter = await openSubmitter(kind, definition, { context, client, resource });
      const { signedAction } = submitter;
      const update = (await definition.update?.(own, { client, signedAction })) ?? {};
      refuseUnknownKeys(update);
      const progress = await submitter.update(update, {
        version: update.version ?? args[1] ?? '',
        to: flags.to,
        plan: { canary: flags.canary, batch: flags.batch, maxFailures: flags['max-failures'] },
      });
      return followRollout(context, progress, { client, kind, review });
    },
  });
}

const updateKeys: readonly string[] = [
  'version',
  'content',
  'file',
  'sha256',
  'params',
  'signedContent',
] satisfies (keyof Update)[];

/** In JavaScript, content that is not under `content` would be dropped, and an empty version rolled out. */
function refuseUnknownKeys(update: Update): void {
  const unknown = Object.keys(update).find((key) => !updateKeys.includes(key));
  if (unknown !== undefined)
    throw new TypeError(
      `update returned the unknown key '${unknown}' (for content, return { content: { ${unknown} } })`,
    );
}

function rollbackCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} rollback [options] ${kind.noun}`,
    description:
      'Restores the previous version on all nodes that the last rollout targeted. A second rollback changes nothing.',
    flags: { ...batchFlag, ...signerFlags },
    examples: example(kind, definition, 'rollback', 'Restore the previous version.'),
    failure: 'Error rolling back',
    async run(context, client) {
      const [resource = ''] = context.args;
      const submitter = await openSubmitter(kind, definition, { context, client, resource });
      const progress = await submitter.rollback(rollbackPlan(context.flags.batch));
      return followRollout(context, progress, { client, kind, review: definition.review });
    },
  });
}

function statusCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} status [options] [${kind.noun}]`,
    description:
      'Shows which version each node has, and which one it should have. Exits with 1 when they differ anywhere. Any agent with the plugin can answer.',
    examples: example(kind, definition, 'status', `Show one ${kind.noun}.`),
    failure: 'Error asking for the status',
    async run({ args: [resource] }, client) {
      return statusResult(await client.call(kind.protocol.requests.status, { resource }), resource);
    },
  });
}

function unlockCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} unlock [options] ${kind.noun}`,
    description:
      'Stops the running rollout. Its nodes finish their current step. The lease of an unresponsive coordinator expires after 30 seconds.',
    examples: example(kind, definition, 'unlock', 'Stop the running rollout.'),
    failure: 'Error unlocking',
    async run({ args: [resource = ''] }, client) {
      const status = await client.call(kind.protocol.requests.unlock, { resource });
      const nodes = status
        .flatMap((each) => each.nodes)
        .filter((node) => node.coordinator !== undefined);
      const coordinator = nodes[0]?.coordinator ?? null;
      const text =
        coordinator === null
          ? `No rollout of ${showValue(resource)} has changed any node at the moment`
          : `Stopped the rollout that ${showValue(coordinator)} coordinates on ${countNodes(nodes.length)}`;
      return { text, json: { resource, coordinator, nodes: nodes.map(({ name }) => name) } };
    },
  });
}

function forgetCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} forget [options] ${kind.noun}`,
    description: `Stops managing this ${kind.noun}. Nodes keep what they have. Nodes that return or join later do not get it.`,
    flags: signerFlags,
    examples: example(kind, definition, 'forget', 'Stop managing it.'),
    failure: 'Error forgetting',
    async run(context, client) {
      const [resource = ''] = context.args;
      const submitter = await openSubmitter(kind, definition, { context, client, resource });
      await submitter.forget();
      return { text: `${showValue(resource)} is no longer managed`, json: { resource } };
    },
  });
}

function openSubmitter(
  kind: RolloutKind,
  { otherActions = [] }: Definition,
  call: { readonly context: SignerContext; readonly client: RpcClient; readonly resource: string },
): Promise<Submitter> {
  return Submitter.open({ ...call, kind, otherActions });
}

function example(kind: RolloutKind, definition: Definition, subcommand: string, meaning: string) {
  const { exampleResource = kind.noun.toUpperCase() } = definition;
  return [[`tserf ${kind.command} ${subcommand} ${exampleResource}`, meaning]] as const;
}

import {
  bool,
  type Command,
  CommandError,
  commandTable,
  defineAgentCommand,
  defineCommandGroup,
  type FlagTable,
  isConfirmed,
  printLine,
  showValue,
  signerFlags,
  toFlag,
  yesFlag,
} from '@tserf/command';
import { ownerOf } from '../protocol/auxiliary.js';
import type { ControlVerb } from '../protocol/control.js';
import type { Content, RolloutKind } from '../protocol/kind.js';
import { rollbackPlan } from '../protocol/requests.js';
import { controlTexts, findRollout, rolloutFlag, unlockResult } from './control.js';
import type { RolloutCommandDefinition, UpdateContext } from './definition.js';
import { dryRunResult } from './dry-run.js';
import {
  hasStart,
  migrateFlag,
  paceFlags,
  planOf,
  planProblem,
  restartFlags,
  startFlag,
  startProblem,
  updateFlags,
} from './flags.js';
import { followRollout } from './follow.js';
import { refusalResult } from './refusals.js';
import { submitRollback } from './rollback.js';
import { stageUpdate } from './stage-update.js';
import {
  askNodeStatuses,
  askPauses,
  askStatus,
  printingWarnings,
  requireKnown,
  resourceHint,
  statusResult,
  verifyAll,
} from './status.js';
import { requestsVia, Submitter, type SubmitterOptions } from './submit.js';

type Definition = RolloutCommandDefinition<FlagTable, Content>;

/**
 * Defines `tserf COMMAND RESOURCE VERSION` for a rollout kind, with the subcommands `rollback`,
 * `status`, `promote`, `cancel`, `unlock` and `forget`. All of them include help, signing,
 * progress output and `-format=json`. Export the result as `command` from the module listed under
 * `tserf.commands` in package.json.
 *
 * @example
 * ```ts
 * import { integer } from '@tserf/command';
 * import { defineRolloutCommand } from '@tserf/rollout/commands';
 *
 * export const command = defineRolloutCommand(kind, {
 *   description: 'Rolls out a feature flag.',
 *   flags: { percent: integer('N', 'The share of users who get the feature.', 100) },
 *   update: ({ flags }) => ({ content: { percent: flags.percent } }),
 * });
 * ```
 */
export function defineRolloutCommand<
  C extends Content,
  const Flags extends FlagTable = Record<never, never>,
>(kind: RolloutKind<C>, definition: RolloutCommandDefinition<Flags, NoInfer<C>> = {}): Command {
  // The flag types only matter to the author's callbacks. The code below just passes flags through.
  const untyped = definition as unknown as Definition;
  const subcommands = commandTable({
    rollback: ['Restores the previous version', async () => rollbackCommand(kind, untyped)],
    ...(kind.canRestart && {
      restart: [
        'Restarts the installed version on each node',
        async () => restartCommand(kind, untyped),
      ],
    }),
    status: ['Shows the version on each node', async () => statusCommand(kind, untyped)],
    promote: ['Resumes a paused rollout', async () => controlCommand('promote', kind, untyped)],
    cancel: ['Undoes the running rollout', async () => controlCommand('cancel', kind, untyped)],
    unlock: [
      'Revokes the leases of a stuck rollout',
      async () => controlCommand('unlock', kind, untyped),
    ],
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
      `Rolls out a version of one ${noun}, a batch of nodes at a time. If a node fails, all nodes roll back. Nodes that are down, or that join later, catch up automatically.`,
    ...(examples !== undefined && { examples }),
    flags: {
      ...definition.flags,
      ...(definition.canMigrate && migrateFlag),
      ...(definition.canStop && startFlag),
      ...updateFlags,
    },
    ...(argument !== undefined && { argument }),
    failure: definition.failure ?? 'Error starting the rollout',
    scope: 'cluster',
    check(context) {
      const own = context as UpdateContext<FlagTable>;
      return (
        pauseProblem(own) ??
        planProblem(planOf(own.flags)) ??
        startProblem(own.flags) ??
        definition.check?.(own)
      );
    },
    async run(context, client) {
      const { args, flags } = context;
      const own = context as UpdateContext<FlagTable>;
      const resource = (await definition.resource?.(own)) ?? args[0] ?? '';
      const submitter = await openSubmitter(kind, definition, { context, client, resource });
      const migrateOn = (own as UpdateContext<typeof migrateFlag>).flags['migrate-on'];
      const starts = hasStart(flags) || undefined;
      const staged = { ...(await stageUpdate(definition, own, submitter)), migrateOn, starts };
      const allowRejections = definition.allowsRejections?.(own) || undefined;
      const plan = { ...planOf(own.flags), allowRejections };
      if (flags['dry-run'])
        return dryRunResult(
          staged,
          await submitter.operator.dryRun(staged, plan).catch(withHint(submitter)),
        );

      return submitter
        .submit(staged, { plan, waits: !flags['no-queue'] })
        .catch(withHint(submitter))
        .then(
          (rollout) => followRollout(submitter, rollout, { review }),
          (error) => refusalResult(error, 'update', submitter.options),
        );
    },
  });
}

function pauseProblem({ flags }: UpdateContext<FlagTable>): string | undefined {
  if (flags['pause-after-canary'])
    return flags.canary === 0 ? '-pause-after-canary needs at least one -canary' : undefined;
  return flags['pause-timeout'] === undefined
    ? undefined
    : '-pause-timeout needs -pause-after-canary';
}

function rollbackCommand(kind: RolloutKind, definition: Definition): Command {
  const { original } = definition;
  return defineAgentCommand({
    usage: `${kind.command} rollback [options] ${kind.noun} [version]`,
    description: [
      'Goes back to the version that you name: the previous one, or any that all selected nodes have kept. In a terminal, you can omit the version, and confirm the previous one. If the nodes had different versions, or others would keep the one being undone, the command lists the rollbacks to choose from instead.',
      'There is no canary and no migration. A failed rollout is rolled back automatically, so naming the version that is still desired on all selected nodes changes nothing and exits with 1, unless it repeats a rollback. For a node that is behind, the desired version counts, not the one that it runs.',
      ...(original
        ? [`To restore ${original.description}, name the version "${original.version}".`]
        : []),
    ],
    flags: { ...toFlag, ...(definition.canStop && startFlag), ...paceFlags, ...signerFlags },
    examples: example(
      kind,
      definition,
      'rollback',
      'Show the previous version, and ask to restore it.',
    ),
    failure: 'Error rolling back',
    scope: 'cluster',
    check({ args: [resource = ''], flags }) {
      if (ownerOf(kind, resource) === undefined)
        return planProblem(rollbackPlan(flags.batch)) ?? startProblem(flags);
      const remedy = `change it with "tserf ${kind.auxiliaries?.command}"`;
      return showValue(`${resource} cannot be rolled back: ${remedy}`);
    },
    async run(context, client) {
      const { args, flags } = context;
      const [resource = ''] = args;
      const submitter = await openSubmitter(kind, definition, { context, client, resource });
      const plan = rollbackPlan(flags.batch, flags['allow-downtime']);
      const pace = { plan, waits: !flags['no-queue'] };
      const request = { version: args[1], to: flags.to, starts: hasStart(flags) || undefined };
      return submitRollback(submitter, request, pace, original)
        .catch(withHint(submitter))
        .then(
          (rollout) => followRollout(submitter, rollout, { review: definition.review }),
          (error) => refusalResult(error, 'rollback', submitter.options),
        );
    },
  });
}

function restartCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} restart [options] ${kind.noun}`,
    description:
      'Restarts the installed version on each node, with the same batches, drain and health checks as a rollout. If a node fails, it is restored to its previous state and no more nodes are restarted. Nodes without a version are skipped.',
    flags: restartFlags,
    examples: example(kind, definition, 'restart', 'Restart on all nodes, one batch at a time.'),
    failure: 'Error restarting',
    scope: 'cluster',
    check({ args: [resource = ''], flags }) {
      const owner = ownerOf(kind, resource);
      if (owner === undefined) return planProblem(planOf(flags));
      return showValue(`${resource} cannot be restarted: restart ${owner} instead`);
    },
    async run(context, client) {
      const [resource = ''] = context.args;
      const { flags } = context;
      const call = { context, client, resource, allowsExpiringKey: true };
      const submitter = await openSubmitter(kind, definition, call);
      const pace = { plan: planOf(flags), waits: !flags['no-queue'] };
      return submitter
        .submit({ type: 'restart', resource, to: flags.to }, pace)
        .catch(withHint(submitter))
        .then(
          (rollout) => followRollout(submitter, rollout, { review: printingWarnings(submitter) }),
          (error) => refusalResult(error, 'restart', submitter.options),
        );
    },
  });
}

function statusCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} status [options] [${kind.noun}]`,
    description: [
      'Shows the actual and desired version on each node. Exits with 1 if they differ on any node. Works with any agent that has the plugin.',
      ...(definition.statusDetails ? [definition.statusDetails.description] : []),
    ],
    flags: {
      verify: bool('First verify the files on each node against what was rolled out.', false),
    },
    examples: example(kind, definition, 'status', `Show one ${kind.noun}.`),
    failure: 'Error retrieving the status',
    scope: 'cluster',
    async run({ args: [resource], flags, io }, client) {
      if (flags.verify) await verifyAll(requestsVia(client, kind), resource, io);
      const status = await askStatus(client, kind, resource);
      if (resource !== undefined) await requireKnown(client, kind, resource, status);
      const [pauses, details] = await Promise.all([
        askPauses(client, kind, status),
        definition.statusDetails?.ask(status, client),
      ]);
      return statusResult(status, resource, pauses, details);
    },
  });
}

function controlCommand(verb: ControlVerb, kind: RolloutKind, definition: Definition): Command {
  const { description, example: meaning, failure } = controlTexts[verb];
  return defineAgentCommand({
    usage: `${kind.command} ${verb} [options] ${kind.noun}`,
    description,
    flags: { ...rolloutFlag, ...signerFlags },
    examples: example(kind, definition, verb, meaning),
    failure,
    scope: 'cluster',
    async run(context, client) {
      const request = { verb, resource: context.args[0] ?? '', id: context.flags.rollout };
      const { resource, rollout } = await findRollout(client, kind, request);
      const call = { context, client, resource, allowsExpiringKey: true };
      const submitter = await openSubmitter(kind, definition, call);
      const reply = await submitter.operator.control(verb, resource, rollout);
      if (verb === 'unlock') return unlockResult(resource, rollout, reply);
      const { review } = definition;
      return followRollout(submitter, rollout, { review, isCanceling: verb === 'cancel' });
    },
  });
}

function forgetCommand(kind: RolloutKind, definition: Definition): Command {
  return defineAgentCommand({
    usage: `${kind.command} forget [options] ${kind.noun}`,
    description: `Stops managing this ${kind.noun}. Nodes keep their installed version. Nodes that return or join later do not receive it.`,
    flags: { ...(definition.forgetWarning && yesFlag), ...signerFlags },
    examples: example(kind, definition, 'forget', 'Stop managing it.'),
    failure: 'Error forgetting',
    scope: 'cluster',
    async run(context, client) {
      const [resource = ''] = context.args;
      const submitter = await openSubmitter(kind, definition, { context, client, resource });
      const warning = definition.forgetWarning?.(resource);
      if (warning !== undefined) {
        const { io, flags } = context as UpdateContext<typeof yesFlag>;
        printLine(io.stderr, showValue(`Warning: ${warning}`));
        if (!(await isConfirmed(io, `Forget ${showValue(resource)}?`, flags.yes))) return 1;
      }
      const nodes = definition.canStop ? await askNodeStatuses(client, kind, resource) : [];
      await submitter.forget().catch(withHint(submitter));
      const note = nodes.some(({ stop }) => stop !== undefined)
        ? '. That ends its stop: nothing starts it now, but the next rollout does, without -start'
        : '';
      return { text: `${showValue(resource)} is no longer managed${note}`, json: { resource } };
    },
  });
}

/** Rethrows the agent's refusal, suggesting a similar resource if no node accepts this one. */
function withHint({ options: { client, kind, resource } }: Submitter) {
  return async (error: unknown): Promise<never> => {
    if (!(error instanceof Error) || error.name !== 'CallError') throw error;
    const status = await askStatus(client, kind, resource).catch(() => undefined);
    const hint = status?.length === 0 ? await resourceHint(client, kind, resource) : '';
    throw error.message.endsWith(hint) ? error : new CommandError(error.message + hint);
  };
}

function openSubmitter(
  kind: RolloutKind,
  { otherActions }: Definition,
  call: Pick<SubmitterOptions, 'context' | 'client' | 'resource' | 'allowsExpiringKey'>,
): Promise<Submitter> {
  return Submitter.open({ ...call, kind, otherActions });
}

function example(kind: RolloutKind, definition: Definition, subcommand: string, meaning: string) {
  const { exampleResource = kind.noun.toUpperCase() } = definition;
  return [[`tserf ${kind.command} ${subcommand} ${exampleResource}`, meaning]] as const;
}

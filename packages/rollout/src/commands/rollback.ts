import { shellWord } from '@tserf/agent/plugin';
import { CommandError, type FlagTable, isConfirmed, printLine, showValue } from '@tserf/command';
import { type Patterns, showDuration } from '@tserf/command/experimental';
import { type HistoryEntry, isInEffect } from '../protocol/history.js';
import type { Content } from '../protocol/kind.js';
import { sampleText } from '../protocol/limits.js';
import { type RollbackProposal, RollbackRefusedError } from '../protocol/rollback.js';
import type { RolloutRef } from '../protocol/status.js';
import type { RolloutCommandDefinition } from './definition.js';
import type { Pace, Submitter } from './submit.js';

/** How far back to look for the rollouts that led up to a rollback. */
const historyMs = 7 * 86_400_000;

interface RollbackRequest {
  readonly version: string | undefined;
  readonly to: Patterns;
  readonly starts: boolean | undefined;
}

/**
 * Starts a rollback. If it names no version, the user must confirm the one that the agent proposes.
 *
 * @throws {CommandError} With the commands to choose from, if the rollback is refused.
 */
export async function submitRollback(
  submitter: Submitter,
  { version: named, to, starts }: RollbackRequest,
  pace: Pace,
  original: RolloutCommandDefinition<FlagTable, Content>['original'],
): Promise<RolloutRef> {
  const { kind, resource } = submitter.options;
  if (original !== undefined && named === original.version) {
    const staged = await submitter.stage({ content: original.content }, { version: named, to });
    return submitter.submit({ ...staged, starts }, pace);
  }
  try {
    const version = named ?? (await confirmedVersion(submitter, to));
    return await submitter.submit({ type: 'rollback', resource, version, to, starts }, pace);
  } catch (error) {
    if (!(error instanceof RollbackRefusedError)) throw error;
    const lines = [
      showValue(error.message),
      ...error.refusal.choices.map((choice) => choiceText(submitter, choice)),
      ...(original
        ? [`To restore ${original.description}:\n  ${commandText(submitter, { ...original, to })}`]
        : []),
      `To put any version on all nodes, roll it out with "tserf ${kind.command}".`,
    ];
    throw new CommandError(lines.join('\n'));
  }
}

async function confirmedVersion(submitter: Submitter, to: Patterns): Promise<string> {
  const { context, resource } = submitter.options;
  const [proposal, rollouts] = await Promise.all([
    submitter.operator.proposeRollback(resource, to),
    recentRollouts(submitter),
  ]);
  for (const note of historyNotes(proposal, rollouts))
    printLine(context.io.stderr, showValue(note));
  // A script can't know what "the previous version" is, because its deploy may never have started.
  if (context.io.onKey === undefined)
    throw new CommandError(
      `without a terminal, the version is required\n${choiceText(submitter, proposal)}`,
    );
  const question = `Replace ${showValue(resource)} ${effectOf(proposal)}?`;
  if (await isConfirmed(context.io, question, false)) return proposal.version;
  throw new CommandError('nothing was changed');
}

/** Returns the resource's updates and rollbacks, oldest first. */
async function recentRollouts({ options }: Submitter): Promise<HistoryEntry[]> {
  const { client, kind, resource } = options;
  // The history only adds notes, so a rollback must work without it.
  const { entries } = await client
    .call(kind.protocol.requests.history, { sinceMs: Date.now() - historyMs })
    .catch(() => ({ entries: [] }));
  return entries.filter(
    (entry) => entry.resource === resource && ['update', 'rollback'].includes(entry.action),
  );
}

/** Keeps an operator whose deploy has just failed from undoing the good version before it. */
function historyNotes({ replaces }: RollbackProposal, rollouts: readonly HistoryEntry[]): string[] {
  const ago = ({ endedMs }: HistoryEntry) => `${showDuration(Date.now() - endedMs)} ago`;
  const notes: string[] = [];
  const isReplaced = ({ version }: HistoryEntry) => replaces.some((each) => each === version);
  const last = rollouts.at(-1);
  if (last?.action === 'update' && !isInEffect(last.result) && !isReplaced(last)) {
    const ended = last.result === 'failed' ? 'failed' : `was ${last.result}`;
    notes.push(
      `Note: the last rollout, of ${last.version}, ${ended} ${ago(last)}. It needs no rollback, because the nodes undo it by themselves.`,
    );
  }
  const undone = rollouts.findLast((entry) => isInEffect(entry.result) && isReplaced(entry));
  if (undone !== undefined)
    notes.push(`This rollback would undo ${undone.version}, which was rolled out ${ago(undone)}.`);
  return notes;
}

function choiceText(submitter: Submitter, choice: RollbackProposal): string {
  return `To replace ${effectOf(choice)}:\n  ${commandText(submitter, choice)}`;
}

function commandText(
  { options }: Submitter,
  choice: Pick<RollbackProposal, 'version' | 'to'>,
): string {
  const flags = Object.entries(choice.to).flatMap((pair) => ['-to', pair.join('=')]);
  const args = [options.resource, choice.version];
  const words = args.some((word) => word.startsWith('-'))
    ? [...flags, '--', ...args]
    : [...args, ...flags];
  return showValue(`tserf ${options.kind.command} rollback ${words.map(shellWord).join(' ')}`);
}

function effectOf({ replaces, version, nodes }: RollbackProposal): string {
  return showValue(`${replaces.join(' and ')} with ${version} on ${sampleText(nodes)}`);
}

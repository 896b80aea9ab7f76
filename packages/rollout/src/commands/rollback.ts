import { shellWord } from '@tserf/agent/plugin';
import { CommandError, isConfirmed, type Patterns, showValue } from '@tserf/command';
import { sampleText } from '../protocol/limits.js';
import { type RollbackProposal, RollbackRefusedError } from '../protocol/rollback.js';
import type { RolloutRef } from '../protocol/status.js';
import type { Pace, Submitter } from './submit.js';

/**
 * Starts a rollback. If it names no version, the user must confirm the one that the agent proposes.
 *
 * @throws {CommandError} With the commands to choose from, if the rollback is refused.
 */
export async function submitRollback(
  submitter: Submitter,
  { version: named, to }: { readonly version: string | undefined; readonly to: Patterns },
  pace: Pace,
): Promise<RolloutRef> {
  const { kind, resource } = submitter.options;
  try {
    const version = named ?? (await confirmedVersion(submitter, to));
    return await submitter.submit({ type: 'rollback', resource, version, to }, pace);
  } catch (error) {
    if (!(error instanceof RollbackRefusedError)) throw error;
    const lines = [
      showValue(error.message),
      ...error.refusal.choices.map((choice) => choiceText(submitter, choice)),
      `To put any version on all nodes, roll it out with "tserf ${kind.command}".`,
    ];
    throw new CommandError(lines.join('\n'));
  }
}

async function confirmedVersion(submitter: Submitter, to: Patterns): Promise<string> {
  const { context, resource } = submitter.options;
  const proposal = await submitter.operator.proposeRollback(resource, to);
  // A script can't know what "the previous version" is, because its deploy may never have started.
  if (context.io.onKey === undefined)
    throw new CommandError(
      `without a terminal, the version is required\n${choiceText(submitter, proposal)}`,
    );
  const question = `Replace ${showValue(resource)} ${effectOf(proposal)}?`;
  if (await isConfirmed(context.io, question, false)) return proposal.version;
  throw new CommandError('nothing was changed');
}

function choiceText({ options }: Submitter, choice: RollbackProposal): string {
  const flags = Object.entries(choice.to).flatMap((pair) => ['-to', pair.join('=')]);
  const args = [options.resource, choice.version];
  const words = args.some((word) => word.startsWith('-'))
    ? [...flags, '--', ...args]
    : [...args, ...flags];
  const command = `tserf ${options.kind.command} rollback ${words.map(shellWord).join(' ')}`;
  return `To replace ${effectOf(choice)}:\n  ${showValue(command)}`;
}

function effectOf({ replaces, version, nodes }: RollbackProposal): string {
  return showValue(`${replaces.join(' and ')} with ${version} on ${sampleText(nodes)}`);
}

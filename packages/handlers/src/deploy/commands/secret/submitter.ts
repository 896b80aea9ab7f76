import { CommandError, type RpcClient, type SignerContext } from '@tserf/command';
import { Submitter } from '@tserf/rollout/commands';
import type { Plan } from '@tserf/rollout/protocol';
import { kind } from '../../protocol.js';

/** The plan for a change that restarts nothing. */
export const allAtOnce: Plan = { canary: 0, batch: '100%', maxFailures: 0 };

/** @throws {CommandError} If none of the user's keys has the required role. */
export async function openSubmitter(
  context: SignerContext,
  client: RpcClient,
  resource: string,
): Promise<Submitter> {
  const options = { context, client, kind, resource, otherActions: [], checksRole: true };
  const submitter = await Submitter.open(options);
  if (submitter.signedAction === undefined)
    throw new CommandError('secrets require signed commands (see "tserf init")');
  return submitter;
}

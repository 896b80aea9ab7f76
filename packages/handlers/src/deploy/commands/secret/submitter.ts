import { type AgentContext, CommandError, type RpcClient, type signerFlags } from '@tserf/command';
import { Submitter } from '@tserf/rollout/commands';
import type { Plan } from '@tserf/rollout/protocol';
import { kind } from '../../protocol.js';

/** The plan for a change that restarts nothing. */
export const allAtOnce: Plan = { canary: 0, batch: '100%', maxFailures: 0 };

/** @throws {CommandError} If none of the user's keys has the required role. */
export async function openSubmitter(
  context: AgentContext<typeof signerFlags>,
  client: RpcClient,
  resource: string,
): Promise<Submitter> {
  const submitter = await Submitter.open({ context, client, kind, resource, checksRole: true });
  if (submitter.signedAction === undefined)
    throw new CommandError('secrets require signed commands (see "tserf init")');
  return submitter;
}

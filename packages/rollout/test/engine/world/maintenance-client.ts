import { actionOf } from '../../../../agent/src/maintenance/command.js';
import type { SubmitReply } from '../../../../agent/src/maintenance/protocol.js';
import { epochMs, minute } from './clock.js';
import type { Machine } from './machine.js';
import { ada } from './trust.js';

export interface MaintenanceIntent {
  readonly verb: 'start' | 'end' | 'retire';
  readonly node: string;
  readonly forMs?: number;
  readonly allowDowntime?: boolean;
}

/** Makes one attempt at `tserf maintenance` or `tserf retire`, through a machine's agent. */
export async function submitMaintenance(
  via: Machine,
  { verb, node, forMs = 60 * minute, allowDowntime = false }: MaintenanceIntent,
): Promise<SubmitReply> {
  const { agent, world } = via;
  const { clock, monitor } = world;
  const stopped = { status: 'refused', reason: 'the agent is not running' } as const;
  if (agent?.maintenance === undefined) return stopped;
  const { check, submit } = agent.maintenance.running.requests;
  let text = '';
  try {
    const checked = await check({ node, verb, allowDowntime }, undefined as never);
    if (checked.status !== 'ready') return checked;
    const atMs = Math.max(Math.floor(epochMs + clock.nowMs), checked.afterMs + 1);
    const untilMs = verb === 'start' ? atMs + forMs : undefined;
    const fields = { id: clock.newId(), verb, atMs, untilMs, allowDowntime };
    text = ada.sign({ action: actionOf({ verb }), resource: node, ...fields });
    if (!allowDowntime && via.member(node)?.status === 'alive')
      monitor.guardedCommands.set(text, { agent, sinceMs: clock.nowMs });
    return (await submit({ text }, undefined as never)) as SubmitReply;
  } catch (error) {
    if (via.agent === agent) throw error;
    return stopped;
  } finally {
    monitor.guardedCommands.delete(text);
  }
}

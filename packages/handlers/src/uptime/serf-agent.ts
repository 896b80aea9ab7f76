import { errorCode } from '@tserf/agent/plugin';

/** Whether `client.ask` failed because the client is connected to a Serf agent, which sends no declared queries. */
export function isSerfAgentRefusal(error: unknown): boolean {
  return errorCode(error) === 'UNSUPPORTED';
}

import { errorCode } from '@tserf/agent/experimental';

/**
 * Whether `client.ask` failed because the client is connected to a Serf agent, which cannot send
 * declared queries.
 */
export function isSerfAgentRefusal(error: unknown): boolean {
  return errorCode(error) === 'UNSUPPORTED';
}

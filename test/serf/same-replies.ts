import { expect } from 'vitest';
import { Agent, type AgentSettings, type CommandLine, tserf } from '../harness/agents.ts';
import { type Received, WireClient } from './wire-client.ts';

/**
 * Sends requests to an agent and returns its replies. Without a second agent, `peer` is `agent`.
 */
export type Session = (agent: Agent, peer: Agent) => Promise<readonly Received[]>;

export interface Setting extends Omit<AgentSettings, 'node'> {
  /** Whether a second agent of the same kind, `beta`, is in the cluster. */
  readonly withPeer?: boolean;
}

/**
 * Runs the session with a Serf agent and with a tserf agent, and expects the same replies, except
 * for ports.
 */
export async function expectSameReplies(
  serf: CommandLine,
  setting: Setting,
  session: Session,
): Promise<void> {
  const [theirs, ours] = await Promise.all(
    [serf, tserf].map((line) => runSession(line, setting, session)),
  );
  expect(ours).toEqual(theirs);
}

async function runSession(line: CommandLine, setting: Setting, session: Session): Promise<unknown> {
  const { withPeer = false, ...settings } = setting;
  const agent = await Agent.start(line, { ...settings, node: 'alpha' });
  const peer = withPeer ? await Agent.start(line, { ...settings, node: 'beta' }) : undefined;
  if (peer !== undefined) await peer.join(agent);
  const received = await session(agent, peer ?? agent);
  await Promise.all([agent.kill(), peer?.kill()]);
  return normalized(received);
}

/** Masks ports and the differences between Serf versions (protocol/rpc §17). */
function normalized(received: unknown): unknown {
  if (Array.isArray(received)) return received.map(normalized);
  if (typeof received === 'string') {
    return received
      .replace(/Failed to (join|resolve)/g, 'failed to $1')
      .replace(/(failed to join [^:\s]+)(?!:\d):/g, '$1:PORT:')
      .replace(/(failed to join [^:\s]+):\d+:/g, '$1:PORT:')
      .replace(/^R(?=equested key is not|emoving the primary)/, 'r');
  }
  if (typeof received !== 'object' || received === null) return received;
  return Object.fromEntries(
    Object.entries(received).map(([key, value]) => [
      key,
      key === 'Port' ? 'a port' : normalized(value),
    ]),
  );
}

/** Connects to an agent and completes the handshake. */
export function client(agent: Agent): Promise<WireClient> {
  return WireClient.connectWithHandshake(agent.rpc);
}

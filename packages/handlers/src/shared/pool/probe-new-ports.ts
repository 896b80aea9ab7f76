import { connectTcp, shortList, withSignal } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { addressOf, type BackEnd } from './back-ends.js';
import type { PoolTarget } from './pool-keeper.js';

/** Long enough to send a lost SYN again. */
const connectLimitMs = 1_500;

/**
 * Keeps a server on its old port while only that one accepts connections from this machine. A member
 * checks a port before it publishes it, but cannot see a firewall on the way.
 */
export function probeNewPorts(target: PoolTarget): PoolTarget {
  let byName: ReadonlyMap<string, BackEnd> = new Map();

  async function reachable(backEnd: BackEnd, signal: AbortSignal): Promise<BackEnd> {
    const old = byName.get(backEnd.name);
    if (old?.host !== backEnd.host || old.port === backEnd.port) return backEnd;
    const isBlocked = !(await accepts(backEnd, signal)) && (await accepts(old, signal));
    return isBlocked ? { ...backEnd, port: old.port } : backEnd;
  }

  return {
    ...target,
    async apply(wanted, signal) {
      const backEnds = await Promise.all(wanted.map((each) => reachable(each, signal)));
      signal.throwIfAborted();
      byName = new Map(backEnds.map((each) => [each.name, each]));
      const hasChanged = await target.apply(backEnds, signal);
      const blocked = wanted.filter(({ name, port }) => byName.get(name)?.port !== port);
      if (blocked.length === 0) return hasChanged;
      throw new TserfError(
        'UNREACHABLE',
        `cannot connect to ${shortList(blocked.map(addressOf), 3)} (is the port open in the firewall?)`,
      );
    },
  };
}

async function accepts(backEnd: BackEnd, stop: AbortSignal): Promise<boolean> {
  try {
    const socket = await withSignal([stop], connectLimitMs, (signal) =>
      connectTcp(backEnd, { signal }),
    );
    socket.destroy();
    return true;
  } catch {
    return false;
  }
}

import { after, connectTcp, reasonOf, within, withSignal } from '@tserf/agent/experimental';
import { addressOf, type BackEnd } from './back-ends.js';

const connectLimitMs = 2_000;

/** How long a server that drops packets may delay an update of its pool. */
const waitMs = 200;

type Address = Pick<BackEnd, 'host' | 'port'>;

interface Probe {
  isRunning: boolean;
  /** Undefined until the first attempt has ended. */
  result?: { readonly problem?: string };
}

/** Finds out which servers accept connections, for balancers that don't check that themselves. */
export class Reachability {
  #probes: ReadonlyMap<string, Probe> = new Map();

  /** Tries these servers again, and forgets all others. Slow attempts go on in the background. */
  async check(backEnds: readonly Address[], signal: AbortSignal): Promise<void> {
    const probes = new Map<string, Probe>();
    const attempts = backEnds.map((backEnd) => {
      const address = addressOf(backEnd);
      const probe = probes.get(address) ?? this.#probes.get(address) ?? { isRunning: false };
      probes.set(address, probe);
      return probe.isRunning ? undefined : attempt(probe, backEnd, signal);
    });
    this.#probes = probes;
    await within(waitMs, Promise.all(attempts), undefined);
  }

  isReachable(backEnd: Address): boolean {
    const result = this.#probes.get(addressOf(backEnd))?.result;
    return result !== undefined && result.problem === undefined;
  }

  problemOf(address: string): string | undefined {
    return this.#probes.get(address)?.result?.problem;
  }
}

async function attempt(probe: Probe, backEnd: Address, stopping: AbortSignal): Promise<void> {
  probe.isRunning = true;
  const timeout = new AbortController();
  // After a stall, timers run before I/O, so the connection may have been accepted long ago.
  const timer = after(connectLimitMs, () => setImmediate(() => timeout.abort()));
  const signals = [stopping, timeout.signal];
  probe.result = await withSignal(signals, Number.POSITIVE_INFINITY, async (signal) => {
    try {
      (await connectTcp(backEnd, { signal })).destroy();
      return {};
    } catch (error) {
      const reason = signal.aborted ? 'no response' : reasonOf(error);
      return { problem: `cannot connect to ${addressOf(backEnd)}: ${reason}` };
    }
  });
  timer.cancel();
  probe.isRunning = false;
}

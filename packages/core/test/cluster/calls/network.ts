import { vi } from 'vitest';
import { Calls } from '../../../src/cluster/calls/calls.js';
import type { RequestResponder } from '../../../src/cluster/calls/responder.js';
import { ClusterError, type RequestError } from '../../../src/cluster/cluster-error.js';
import type { CallCommand, CallLane } from '../../../src/engine/protocol.js';
import type { SerfMember } from '../../../src/serf/member.js';
import { Metrics } from '../../../src/swim/metrics.js';
import { nodeMetrics } from '../../../src/swim/node-metrics.js';

export const run = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** What becomes of one attempt to send a batch. */
export type Fate = 'arrives' | 'refused' | 'lost' | 'unacknowledged' | 'held';

/** Runs the real `Calls` of several members in virtual time. Their engines are only modeled. */
export class Network {
  readonly warnings: string[] = [];
  fate = (_batch: CallCommand, _from: string): Fate => 'arrives';
  /** How long the receiver says that its engine was stalled. */
  stalledMs = 0;
  /** The owner of every key, and its successors. */
  ranking: SerfMember[] = [];
  readonly #processes = new Map<string, Calls>();
  readonly #lanes = new Map<`${string} ${string} ${CallLane}`, Promise<void>>();

  /** Starts a member's process, in place of any earlier one. */
  start(name: string, responders: Record<string, RequestResponder> = {}): Calls {
    this.kill(name);
    const calls: Calls = new Calls({
      responseLimitBytes: 2 ** 20,
      member: () => ({ status: 'alive' }) as SerfMember,
      owners: { ownerOf: () => this.ranking[0], ownersOf: () => this.ranking },
      metrics: new Metrics(nodeMetrics),
      tracing: false,
      assertRunning() {},
      afterTurn: queueMicrotask,
      debug() {},
      warn: (text) => this.warnings.push(text),
      send: (batches) => {
        for (const batch of batches) {
          const key = `${name} ${batch.node} ${batch.lane}` as const;
          const ahead = Promise.all([this.#lanes.get(key), delay(1)]);
          this.#lanes.set(
            key,
            ahead.then(() => this.#carry(name, calls, batch)),
          );
        }
      },
    });
    for (const [request, respond] of Object.entries(responders))
      calls.received.add(request, respond);
    calls.received.open();
    this.#processes.set(name, calls);
    return calls;
  }

  kill(name: string): void {
    this.#processes.get(name)?.end(new ClusterError('SHUT_DOWN', 'killed'));
    if (!this.#processes.delete(name)) return;
    for (const other of this.#processes.values())
      other.handleNotice({ type: 'callsBroken', node: name });
  }

  async #carry(from: string, sender: Calls, command: CallCommand): Promise<void> {
    const { batch, node, lane, content, made, deadline } = command;
    const fateNow = () => (this.#processes.has(node) ? this.fate(command, from) : 'refused');
    while (this.#processes.get(from) === sender) {
      const fate = fateNow();
      if (fate === 'arrives' || fate === 'unacknowledged') {
        const { stalledMs } = this;
        const arrived = stalledMs > 0 ? Date.now() : made + 1;
        const arrival = { from, replyTo: undefined, content: content.slice(), arrived, stalledMs };
        this.#processes.get(node)?.handleNotice({ type: 'batch', ...arrival });
      }
      const isRepeated = lane !== 'calls' && Date.now() < deadline;
      if (fate === 'arrives' || (fate !== 'held' && !isRepeated)) {
        const failure =
          fate === 'arrives' ? undefined : { reason: fate, mayHaveArrived: fate !== 'refused' };
        sender.handleNotice({ type: 'batchSettled', batch, failure });
        return;
      }
      await delay(50);
    }
  }
}

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Lets a test see at any time whether a promise has settled. */
export function watch<T>(promise: Promise<T>) {
  const outcome: { value?: T; error?: RequestError } = {};
  promise.then(
    (value) => Object.assign(outcome, { value }),
    (error) => Object.assign(outcome, { error }),
  );
  return outcome;
}

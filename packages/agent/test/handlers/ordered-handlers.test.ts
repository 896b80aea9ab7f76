import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { parseEventHandler } from '../../src/handlers/event-handler.js';
import { HandlerQueue } from '../../src/handlers/handler-queue.js';
import { OrderedHandlers } from '../../src/handlers/ordered-handlers.js';
import { userEvent } from '../events.js';

interface Limits {
  readonly patienceMs?: number;
  readonly hungMs?: number;
}

/**
 * Fake scripts that run until the test finishes them. `happened` records `a(1)` when script `a`
 * starts for event 1, and `a(1).` when it finishes.
 */
class Scripts {
  readonly happened: string[] = [];
  readonly log: string[] = [];
  readonly ordered: OrderedHandlers;
  readonly #hungMs: number;
  readonly #queues = new Map<string, HandlerQueue>();
  readonly #ends = new Map<string, () => void>();

  /** Handlers are written as `user:x=a`, with one letter for the script. */
  constructor(handlers: readonly string[], { patienceMs = 20, hungMs = Infinity }: Limits = {}) {
    this.ordered = new OrderedHandlers(patienceMs);
    this.#hungMs = hungMs;
    this.ordered.handlers = handlers.flatMap(parseEventHandler).map((handler) => {
      const queue = this.#queues.get(handler.script) ?? this.#makeQueue(handler.script);
      this.#queues.set(handler.script, queue);
      return { ...handler, queue };
    });
  }

  /** Dispatches events. `x1` means event 1 with the name x. */
  take(...events: string[]): void {
    for (const event of events) {
      void this.ordered.take(userEvent(event.slice(0, 1), { ltime: Number(event.slice(1)) }));
    }
  }

  async end(...runs: string[]): Promise<void> {
    for (const run of runs) {
      this.#ends.get(run)?.();
      this.#ends.delete(run);
      await nextTurn();
    }
  }

  get running(): string[] {
    return [...this.#ends.keys()];
  }

  get waiting(): number {
    const waiting = [...this.#queues.values()].map(
      (queue) => queue.state.waiting + this.ordered.waitingFor(queue),
    );
    return waiting.reduce((sum, count) => sum + count, 0);
  }

  #makeQueue(script: string): HandlerQueue {
    const options = {
      kind: 'script' as const,
      name: script,
      timeoutMs: undefined,
      concurrency: 1,
      queueLimit: Infinity,
      retry: { attempts: 0, delayMs: 0, maxDelayMs: 0 },
      hungMs: this.#hungMs,
    };
    const host = {
      log: (level: string, text: string) => this.log.push(`[${level}] ${text}`),
      ending: new AbortController().signal,
    };
    return new HandlerQueue(
      options,
      (event) => {
        const run = `${script}(${event.type === 'user' ? event.ltime : ''})`;
        this.happened.push(run);
        return new Promise((resolve) => {
          this.#ends.set(run, () => {
            this.happened.push(`${run}.`);
            resolve();
          });
        });
      },
      host,
    );
  }
}

const longerThanPatience = () => sleep(60);

test('events run sequentially, and so do the handlers of each event', async () => {
  const scripts = new Scripts(['user=a', 'user:x=b'], { patienceMs: 60_000 });

  scripts.take('x1', 'y2', 'x3');
  await scripts.end('a(1)', 'b(1)', 'a(2)', 'a(3)', 'b(3)');

  expect(scripts.happened.join(' ')).toBe('a(1) a(1). b(1) b(1). a(2) a(2). a(3) a(3). b(3) b(3).');
  expect(scripts.waiting).toBe(0);
});

describe('a script that hangs', () => {
  test('delays only its own events and the handlers after it', async () => {
    const scripts = new Scripts(['user:x=a', 'user=b', 'user:z=c']);

    scripts.take('x1', 'y2', 'x3', 'z4');
    expect(scripts.running).toEqual(['a(1)']);
    await longerThanPatience();
    await scripts.end('b(2)', 'b(4)', 'c(4)');

    expect(scripts.happened.join(' ')).toBe('a(1) b(2) b(2). b(4) b(4). c(4) c(4).');
    expect(scripts.waiting).toBe(1);
  });

  test('handles its queued events in order if it eventually finishes', async () => {
    const scripts = new Scripts(['user:x=a', 'user=b']);
    scripts.take('x1', 'x2', 'y3');
    await longerThanPatience();
    await scripts.end('b(3)');

    await scripts.end('a(1)', 'b(1)', 'a(2)', 'b(2)');

    expect(scripts.happened.join(' ')).toBe(
      'a(1) b(3) b(3). a(1). a(2) b(1) b(1). a(2). b(2) b(2).',
    );
    expect(scripts.waiting).toBe(0);
  });

  test('is skipped after a while, and catches up later', async () => {
    const scripts = new Scripts(['user=a', 'user=b'], { patienceMs: 0, hungMs: 20 });
    scripts.take('x1', 'x2');
    await longerThanPatience();
    scripts.take('x3');
    await scripts.end('b(2)', 'b(3)');
    expect(scripts.happened.join(' ')).toBe('a(1) b(2) b(2). b(3) b(3).');
    expect(scripts.waiting).toBe(2);

    await scripts.end('a(1)', 'a(2)', 'a(3)', 'b(1)');

    expect(scripts.happened.slice(5).join(' ')).toBe('a(1). a(2) b(1) a(2). a(3) a(3). b(1).');
    expect(scripts.waiting).toBe(0);
    expect(scripts.log[0]).toBe(
      "[WARN] agent: The script 'a' is still running; other handlers will no longer wait for it",
    );
  });
});

test('two thousand events wait behind a script that hangs, and none is lost', async () => {
  const scripts = new Scripts(['user=a'], { patienceMs: 5 });

  scripts.take(...Array.from({ length: 2_001 }, (_, index) => `x${index + 1}`));
  expect(scripts.waiting).toBe(2_000);
  await longerThanPatience();
  expect(scripts.waiting).toBe(2_000);
  for (let event = 1; event <= 2_001; event += 1) await scripts.end(`a(${event})`);

  expect(scripts.happened).toHaveLength(2 * 2_001);
  expect(scripts.waiting).toBe(0);
});

describe.each([
  { hungMs: Infinity, order: (runs: string) => runs },
  { hungMs: 0, order: (runs: string) => [...runs].sort().join('') },
])(
  'with any combination of hung scripts, which are skipped after $hungMs ms',
  ({ hungMs, order }) => {
    test('no script runs concurrently with itself, no event is lost, and order is preserved', async () => {
      const handlers = ['user:x=a', 'user=b', 'user:y=c', 'user:x=d'];
      const scriptsOf: Record<string, string> = { x: 'abd', y: 'bc', z: 'b' };
      const steps = fc.array(fc.oneof(fc.constantFrom('x', 'y', 'z'), fc.nat(5)), {
        maxLength: 25,
      });
      await fc.assert(
        fc.property(steps, async (todo) => {
          const scripts = new Scripts(handlers, { patienceMs: 0, hungMs });
          const taken: string[] = [];
          for (const step of todo) {
            if (typeof step === 'string') {
              taken.push(`${step}${taken.length + 1}`);
              scripts.take(`${step}${taken.length}`);
            } else {
              // Let all time limits expire, then finish one script.
              await sleep(2);
              await scripts.end(scripts.running[step % Math.max(1, scripts.running.length)] ?? '');
            }
            const letters = scripts.running.map((run) => run[0]);
            expect(new Set(letters).size).toBe(letters.length);
          }
          while (scripts.running.length > 0) {
            await scripts.end(...scripts.running);
            await sleep(2);
          }

          for (const event of taken) {
            const runs = scripts.happened.filter((run) => run.endsWith(`(${event.slice(1)})`));
            expect(order(runs.map((run) => run[0]).join(''))).toBe(scriptsOf[event[0] ?? '']);
          }
          expect(scripts.waiting).toBe(0);
        }),
        { numRuns: 40 },
      );
    }, 60_000);
  },
);

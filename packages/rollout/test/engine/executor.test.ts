import { expect, test, vi } from 'vitest';
import { Executor } from '../../src/executor/executor.js';
import type { RolloutHost } from '../../src/host/host.js';
import type { ManagedResource } from '../../src/host/managed-resource.js';
import { writeSpec } from '../../src/protocol/spec.js';
import type { ResourceHealth } from '../../src/resource/resource.js';

const spec = writeSpec({
  id: 'id',
  number: 1,
  atMs: 0,
  resource: 'shop',
  version: '1',
  to: {},
  by: 'ada',
  content: {},
  plan: { canary: 1, batch: '1', maxFailures: 0 },
});

const message = {
  ...({
    type: 'work',
    resource: 'shop',
    rollout: 'r',
    coordinator: 'ops',
    isReconcile: false,
  } as const),
  ...({ seq: 1, fencingToken: 'token', spec: spec.text, step: 'apply' } as const),
};

const log = { debug() {}, info() {}, warn() {}, error() {} };

/** A node after a start of its agent. */
function start(
  saved: Map<string, string>,
  parts: Partial<ManagedResource>,
  agent: Partial<RolloutHost> = {},
) {
  const resource: Partial<ManagedResource> = {
    refuses: async () => undefined,
    prepare: async () => undefined,
    activate: async () => undefined,
    prune: async () => undefined,
    ...parts,
  };
  const host: Partial<RolloutHost> = {
    saved,
    signal: new AbortController().signal,
    log,
    nowMs: () => 0,
    newId: () => 'token',
    resource: () => resource as ManagedResource,
    failure: () => undefined,
    drain: async () => undefined,
    write: async (name, text = '') => void saved.set(name, text),
    ...agent,
  };
  return new Executor('shop', host as RolloutHost, () => spec);
}

test('a step that was completed by a restart of the agent is not repeated when the coordinator asks again', async () => {
  const saved = new Map<string, string>();
  const command = vi.fn(async () => undefined);

  for (const _ of ['first start', 'second start']) {
    const executor = start(saved, { start: command });
    expect(executor.take(message)).toBe(true);
    await executor.idle();
    expect((await executor.report(spec)).step).toMatchObject({ result: 'done' });
  }

  expect(command).toHaveBeenCalledTimes(1);
});

test.each([
  ['is healthy', true],
  ['fails, too', false],
])(
  'a bad version that restarts the agent is tried once by each rollout, if the state before %s',
  async (_, wasHealthy) => {
    const saved = new Map<string, string>();
    const started: (string | undefined)[] = [];
    const health: Partial<ResourceHealth> = {
      output: async () => 'no such table',
      async check() {
        if (started.at(-1) === '1' || !wasHealthy) throw new Error('it is sick');
      },
    };
    let nowMs = 0;
    let agent = new AbortController();
    const command: ManagedResource['start'] = async (spec) => {
      started.push(spec?.version);
      agent.abort();
      agent.signal.throwIfAborted();
    };
    const startAgent = () => {
      agent = new AbortController();
      const host = { signal: agent.signal, nowMs: () => nowMs };
      return start(saved, { start: command, health: health as ResourceHealth }, host);
    };
    let executor = startAgent();

    for (const minutes of [1, 2, 4]) {
      const rollout = `rollout-${minutes}`;
      for (let seq = 1; seq < 10; seq += 1) {
        executor.take({ ...message, rollout, seq });
        await executor.idle();
        if (agent.signal.aborted) executor = startAgent();
      }

      expect(started.splice(0)).toEqual(['1', undefined]);
      expect((await executor.report()).step).toMatchObject({
        key: `${rollout} apply`,
        result: 'failed',
        output: 'no such table',
        reason: expect.stringContaining('it is sick ('),
      });
      nowMs += minutes * 60_000 - 1;
      expect(executor.inBackoff).toBe(true);
      executor.take({ ...message, rollout, seq: 10, step: 'prepare' });
      executor.take({ ...message, rollout, seq: 11 });
      await executor.idle();
      expect(started).toEqual([]);
      executor.unlock();
      nowMs += 1;
    }
  },
);

test('a command that is repeated after a crash waits for open requests, too', async () => {
  const saved = new Map<string, string>();
  await new Promise<void>((crash) => {
    start(saved, { start: () => new Promise(() => crash()) }).take(message);
  });
  const steps: string[] = [];
  const resource = { drainMs: 3_000, start: async () => void steps.push('start') };

  await start(saved, resource, { pause: async (ms) => void steps.push(`pause ${ms}`) }).idle();

  expect(steps).toEqual(['pause 3000', 'start']);
});

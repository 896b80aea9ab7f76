// @module-tag ci
import { describe, expect, test, vi } from 'vitest';
import { nodeNames, type Result, type Scenario, type Step } from '../../src/index.js';
import { Simulation } from '../../src/run/simulation.js';
import { eventsOf, play, seedsFrom, witnesses } from '../runs.js';

// Use a long timeout, because simulations are CPU-bound and run slowly on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

const atMs = 5_000;
const crash: Step = { atMs, do: 'crash', node: 'n7' };
const reset: Step = { atMs, do: 'resetConnections', nodes: 'all' };

/** Runs 16 nodes with a few seeds. Each run ends when all views agree. */
function runs(steps: readonly Step[], changes: Partial<Scenario> = {}): Result[] {
  const scenario = { name: 'crash watch', nodes: 16, steps, runMs: 8_000, holdMs: 0, ...changes };
  return seedsFrom(1, 3).map((seed) => play(scenario, seed));
}

/** The time from the fault until each node reported `member` as failed. */
function delaysMs(result: Result, member: string): number[] {
  return eventsOf(result, 'member-failed', member).map((event) => event.atMs - atMs);
}

function failedMembers(result: Result): string[] {
  return [...new Set(eventsOf(result, 'member-failed').map(({ member }) => member))].sort();
}

/** Returns the watchers of each node in a healthy cluster. They only depend on the names. */
function watchersByMember(nodes: number): Map<string, string[]> {
  const simulation = new Simulation({ name: 'idle', nodes, runMs: 0, isChecked: false }, 1);
  simulation.startFormed(nodeNames(nodes));
  simulation.runUntil(3_000);
  const watchers = new Map(nodeNames(nodes).map((name): [string, string[]] => [name, []]));
  for (const { watcher, member } of simulation.watches.connected())
    watchers.get(member.name)?.push(watcher.name);
  return watchers;
}

describe('every member knows of a crash within a second', () => {
  test.each<[string, Partial<Scenario>]>([
    ['among 16', { nodes: 16 }],
    ['among 16 with 2 % packet loss', { nodes: 16, network: { loss: 0.02 } }],
    ['among 16, half of which are like Serf', { nodes: 16, mixedWithSerf: true }],
    ['among 16, of which no other asks to be watched', { nodes: 16, crashWatch: ['n1'] }],
    ['among 3', { nodes: 3 }],
    ['among 2', { nodes: 2 }],
    ['among 2 and one that is like Serf', { nodes: 3, mixedWithSerf: true }],
  ])('%s', (_, cluster) => {
    for (const result of runs([{ ...crash, node: 'n1' }], cluster)) {
      expect(delaysMs(result, 'n1')).toHaveLength(result.scenario.nodes - 1);
      expect(Math.max(...delaysMs(result, 'n1'))).toBeLessThan(1_000);
      expect(failedMembers(result)).toEqual(['n1']);
    }
  });

  test('if two of its four watchers crash too', () => {
    const watchers = watchersByMember(16).get('n7')?.slice(0, 2) ?? [];

    for (const result of runs([crash, ...watchers.map((node) => ({ ...crash, node }))])) {
      expect(delaysMs(result, 'n7')).toHaveLength(13);
      expect(Math.max(...delaysMs(result, 'n7'))).toBeLessThan(1_000);
    }
  });

  test.each<[string, Step[], number]>([
    ['just after it has joined', [{ atMs, do: 'start', node: 'n6' }], 20],
    [
      'just after a restart that nobody has noticed',
      [
        { atMs: 0, do: 'start', node: 'n6' },
        { atMs, do: 'restart', node: 'n6' },
      ],
      200,
    ],
  ])('%s', (_, steps, afterMs) => {
    const crashes: Step = { atMs: atMs + afterMs, do: 'crash', node: 'n6' };

    for (const result of runs([...steps, crashes], { nodes: 5 })) {
      expect(delaysMs(result, 'n6')).toHaveLength(5);
      expect(Math.max(...delaysMs(result, 'n6')) - afterMs).toBeLessThan(1_000);
    }
  });

  test.each([
    ['reset', 'resetConnections', 2_000],
    ['silently dropped', 'dropConnections', 42_000],
  ] as const)('after the streams were %s and have been replaced', (_, fault, afterMs) => {
    const steps: Step[] = [
      { atMs, do: fault, nodes: 'all' },
      { ...crash, atMs: atMs + afterMs },
    ];

    for (const result of runs(steps, { runMs: atMs + afterMs + 1 }))
      expect(Math.max(...delaysMs(result, 'n7')) - afterMs).toBeLessThan(1_000);
  });
});

describe('no member fails', () => {
  const resets = Array.from({ length: 10 }, (_, index) => ({
    ...reset,
    atMs: atMs + 2_000 * index,
  }));

  test.each<[string, Step[]]>([
    ['when one is paused', [{ atMs, do: 'pause', node: 'n7', forMs: 2_500 }]],
    [
      'when one is paused and its connections are reset',
      [{ atMs, do: 'pause', node: 'n7', forMs: 2_500 }, reset],
    ],
    [
      'when one is starved and connections are reset',
      [{ atMs, do: 'stutter', node: 'n7', stallMs: 800, runMs: 100 }, ...resets],
    ],
    ['when all connections are reset', resets],
    [
      'when all connections are reset and 20 % of the packets are lost',
      [{ atMs, do: 'network', network: { loss: 0.2 } }, ...resets],
    ],
    [
      'when all connections are reset and a round trip takes longer than the probe timeout',
      [{ atMs, do: 'network', network: { latencyMs: 350 } }, ...resets],
    ],
    [
      'when all connections are reset and new ones are refused',
      [{ atMs, do: 'reject', from: 'all', to: 'all', tcpOnly: true }, reset],
    ],
    [
      'when one loses its connections, and briefly cannot reach some members',
      [{ atMs, do: 'reject', from: ['n7'], to: nodeNames(6), forMs: 2_000 }, reset],
    ],
    ['when one leaves', [{ atMs, do: 'leave', node: 'n7' }]],
    ['when one restarts at once', [{ atMs, do: 'restart', node: 'n7' }]],
    ['when one restarts after 300 ms', [crash, { atMs: atMs + 300, do: 'start', node: 'n7' }]],
  ])('%s', (_, steps) => {
    for (const result of runs(steps, { runMs: 25_000 })) {
      expect(result.verdicts).toEqual([]);
      expect(failedMembers(result)).toEqual([]);
    }
  });

  test('when all connections are silently dropped', () => {
    for (const result of runs([{ atMs, do: 'dropConnections', nodes: 'all' }], { runMs: 50_000 }))
      expect(failedMembers(result)).toEqual([]);
  });
});

describe('none of five members fails', () => {
  const far: Step = { atMs: 0, do: 'distance', node: 'n3', latencyMs: 300 };
  const farLater: Step = { ...far, atMs: atMs - 1 };
  const reject: Step = { atMs, do: 'reject', from: 'all', to: ['n3'], tcpOnly: true };
  const rejectNearby: Step = { ...reject, nearSender: true };
  const resetOne: Step = { atMs, do: 'resetConnections', nodes: ['n3'] };
  const closeOne: Step = { atMs, do: 'closeConnections', nodes: ['n3'] };
  const outage: Step = { atMs, do: 'partition', groups: [['n3']], forMs: 1_300 };

  test.each<[string, Step[]]>([
    ['when a distant one rejects TCP', [far, reject, resetOne]],
    ['when a nearby firewall rejects TCP to a distant one', [far, rejectNearby, resetOne]],
    ['when one becomes distant and rejects TCP', [farLater, reject, resetOne]],
    ['when one becomes distant behind a nearby firewall', [farLater, rejectNearby, resetOne]],
    ['when a nearby proxy to a distant one stops', [far, rejectNearby, closeOne]],
    ['when one becomes distant and its proxy stops', [farLater, reject, closeOne]],
    ['when the VPN of one fails over', [outage, resetOne]],
    [
      'when the VPN of one refuses connections while it fails over',
      [{ atMs, do: 'reject', from: 'all', to: ['n3'], forMs: 1_300 }, resetOne],
    ],
  ])('%s', (_, steps) => {
    // A distant member needs a few seconds to join, and its watchers to connect.
    const later = steps.map((step) =>
      step.atMs > 0 ? { ...step, atMs: step.atMs + 5_000 } : step,
    );

    for (const result of runs(later, { nodes: 5, runMs: 30_000 })) {
      expect(result.verdicts).toEqual([]);
      expect(failedMembers(result)).toEqual([]);
    }
  });
});

describe('there is no fast verdict, and the probes find the failure', () => {
  function expectSlowFailure(result: Result, member: string, survivors: number): void {
    expect(result.verdicts.filter((verdict) => verdict.member === member)).toEqual([]);
    expect(witnesses(result, 'member-failed', member)).toHaveLength(survivors);
    expect(Math.min(...delaysMs(result, member))).toBeGreaterThan(4_000);
  }

  test.each<[string, Step[], Partial<Scenario>?]>([
    ['of a machine that loses power', [{ ...crash, silent: true }]],
    ['of a process behind a proxy that still accepts', [{ atMs, do: 'proxy', node: 'n7' }, crash]],
    ['of a process that stays paused', [{ atMs, do: 'pause', node: 'n7' }]],
    ['of a process that does not ask to be watched', [crash], { crashWatch: false }],
    [
      'of a process whose streams were silently dropped',
      [{ atMs, do: 'dropConnections', nodes: ['n7'] }, crash],
    ],
  ])('%s', (_, steps, changes) => {
    for (const result of runs(steps, { runMs: 25_000, ...changes }))
      expectSlowFailure(result, 'n7', 15);
  });

  test('of a process whose watchers died too, all but one', () => {
    const watchers = watchersByMember(16).get('n7')?.slice(1) ?? [];

    for (const result of runs([crash, ...watchers.map((node) => ({ ...crash, node }))]))
      expectSlowFailure(result, 'n7', 12);
  });

  test.each([
    ['rejects the members', { from: 'all', to: ['n17'] }],
    ['the members reject', { from: ['n17'], to: 'all' }],
  ] as const)('of a newcomer that %s', (_, direction) => {
    // The join gets through, but no stream is established.
    const steps: Step[] = [
      { atMs, do: 'start', node: 'n17' },
      { atMs: atMs + 0.9, do: 'reject', ...direction },
    ];

    for (const result of runs(steps, { runMs: 25_000, settleMs: 0, network: { jitterMs: 0 } })) {
      expectSlowFailure(result, 'n17', 16);
      expect(result.verdicts).toEqual([]);
      expect(eventsOf(result, 'member-failed').filter(({ node }) => node !== 'n17')).toHaveLength(
        16,
      );
    }
  });
});

test('a stream that times out in a partition causes no verdict', () => {
  const steps: Step[] = [{ atMs, do: 'partition', groups: [['n7']] }];
  // The suspicions must outlast the keep-alive probes.
  const changes = { swim: { suspicionMult: 100 }, runMs: 50_000, settleMs: 0 };

  for (const result of runs(steps, changes)) expect(failedMembers(result)).toEqual([]);
});

test('a member that restarts after the verdict is alive everywhere within a second', () => {
  const steps: Step[] = [crash, { atMs: atMs + 700, do: 'start', node: 'n7' }];

  for (const result of runs(steps, { runMs: atMs + 700 })) {
    expect(witnesses(result, 'member-failed', 'n7')).toHaveLength(15);
    expect(result.agreedAfterMs).toBeLessThanOrEqual(1_000);
  }
});

test.each([5, 16, 300])('each of %i members has four watchers, and watches four', (nodes) => {
  const watchers = [...watchersByMember(nodes).values()];

  const watched = (name: string) => watchers.filter((names) => names.includes(name)).length;
  expect(new Set(watchers.map(({ length }) => length))).toEqual(new Set([4]));
  expect(new Set(nodeNames(nodes).map(watched))).toEqual(new Set([4]));
});

test('the streams do not change the gossip of a run in which no process dies', () => {
  const steps: Step[] = [{ atMs, do: 'network', network: { loss: 0.1 } }];
  const datagrams = (crashWatch: boolean) =>
    runs(steps, { runMs: 20_000, crashWatch }).map(({ network }) => network);

  expect(datagrams(true)).toEqual(datagrams(false));
});

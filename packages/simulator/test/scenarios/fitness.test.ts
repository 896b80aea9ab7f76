import { expect, test, vi } from 'vitest';
import { nodeNames, type Step } from '../../src/index.js';
import { Simulation } from '../../src/run/simulation.js';
import { seedsFrom } from '../runs.js';

// Use a long timeout, because simulations are CPU-bound and run slowly on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

const minute = 60_000;

type Outage = (atMs: number) => Step[];

const dropsInput: Outage = (atMs) => [{ atMs, do: 'cut', from: 'all', to: ['n2'], forMs: 20_000 }];
const dropsOutput: Outage = (atMs) => [{ atMs, do: 'cut', from: ['n2'], to: 'all', forMs: 20_000 }];
const dropsBoth: Outage = (atMs) => [...dropsInput(atMs), ...dropsOutput(atMs)];
const pauses: Outage = (atMs) => [{ atMs, do: 'pause', node: 'n2', forMs: 20_000 }];
const crashes: Outage = (atMs) => [
  { atMs, do: 'crash', node: 'n2', silent: true },
  { atMs: atMs + 20_000, do: 'start', node: 'n2' },
];

/** For each of a few seeds, returns the members that `n1` lists as unfit at each of these times. */
function unfitAt(timesMs: readonly number[], nodes: number, steps: readonly Step[]): string[][] {
  return seedsFrom(1, 5).map((seed) => {
    const simulation = new Simulation({ name: 'fitness', nodes, runMs: 0, isChecked: false }, seed);
    simulation.startFormed(nodeNames(nodes));
    simulation.plan(steps);
    return timesMs.map((atMs) => {
      simulation.runUntil(atMs);
      const members = simulation.host('n1').node.members();
      return members.flatMap(({ name, tags }) => (tags['unfit'] ? name : [])).join();
    });
  });
}

const always = (...unfit: string[]) => Array.from({ length: 5 }, () => unfit);

const outages = Object.entries({ dropsInput, dropsOutput, dropsBoth, pauses });

test.each(outages)('a member that %s twice is unfit for five minutes', (_, outage) => {
  const steps = [10_000, 50_000].flatMap(outage);

  expect(unfitAt([49_000, 89_000, 5 * minute, 7 * minute], 5, steps)).toEqual(
    always('', 'n2', 'n2', ''),
  );
});

// Among three, the member that is cut off declares the others failed just as soon.
test.each(outages)('a member that %s again and again makes no other unfit', (_, outage) => {
  const steps = [10, 50, 90, 130, 170, 210].flatMap((seconds) => outage(seconds * 1_000));

  expect(unfitAt([5 * minute], 3, steps)).toEqual(always('n2'));
});

test('outages count even if they are so long that the membership layer forgets the member', () => {
  const steps = [10_000, 150_000].map(
    (atMs): Step => ({ atMs, do: 'partition', groups: [['n2']], forMs: 70_000 }),
  );

  expect(unfitAt([149_000, 5 * minute], 5, steps)).toEqual(always('', 'n2'));
});

test('a minority that is cut off again and again makes no member of the majority unfit', () => {
  const groups = [['n4', 'n5']];
  const steps = [10, 50, 90, 130].map(
    (seconds): Step => ({ atMs: seconds * 1_000, do: 'partition', groups, forMs: 20_000 }),
  );

  expect(unfitAt([3 * minute], 5, steps).join()).not.toMatch(/n[123]/);
});

test('outages that are more than five minutes apart make no member unfit', () => {
  const steps = [10_000, 6 * minute].flatMap(dropsBoth);

  expect(unfitAt([7 * minute], 5, steps)).toEqual(always(''));
});

test('a process is not blamed for the crashes of its predecessors', () => {
  const steps = [...[10_000, 50_000].flatMap(crashes), ...dropsBoth(90_000)];

  expect(unfitAt([89_000, 130_000], 5, steps)).toEqual(always('', ''));
});

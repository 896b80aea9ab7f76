// @module-tag ci

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { mutations } from './mutations.js';
import { simulate } from './simulate.js';

/**
 * Seeds beyond `least` run nightly, and only while coverage is lacking, so that a change to the
 * random stream doesn't fail the test.
 */
const seeds = { least: 6, most: 100 };

/** The minimum coverage that the seeds must achieve together. */
const minimums = {
  'update succeeded': 60,
  'update failed': 10,
  'update canceled': 1,
  'update interrupted': 1,
  'rollback succeeded': 1,
  'rollback checked': 3,
  'rollback chosen from a refusal': 1,
  'restart succeeded': 2,
  stop: 3,
  'start succeeded': 2,
  'deploy in ignorance of a stop': 1,
  'a node starts after a stop has ended': 20,
  'a node migrates after a stop has ended': 2,
  'app left stopped': 2,
  revocation: 3,
  'untrusted version kept running': 2,
  'untrusted version restarted': 2,
  'advised to sign-again': 1,
  'secrets succeeded': 5,
  'secrets failed': 3,
  'restart for secrets': 20,
  'ephemeral node served': 8,
  'ephemeral node crashed': 8,
  'ephemeral node pruned': 4,
  'app moved': 10,
  'last server kept': 3,
  'only server restarted': 3,
  'last server overlapped': 2,
  'last server kept for its balancer': 2,
  'traffic for an uncommitted release': 30,
  'traffic due back while a worker stops': 2,
  'settings restored': 2,
  'traffic moved': 30,
  'started while another is watched': 20,
  migration: 20,
  'repeated version': 3,
  'command queued': 10,
  'serving node taken out': 150,
  reconciliation: 20,
  'maintenance start done': 15,
  'maintenance start waiting': 5,
  'maintenance start kept the last node': 2,
  'maintenance end done': 2,
  'serving node drained for maintenance': 5,
  'serving node drained for standby': 2,
  undo: 5,
  promote: 1,
  cancel: 1,
  halt: 1,
  unlock: 1,
  'fault: crash': 5,
  'fault: restart': 5,
  'fault: recreated machine': 5,
  'fault: partition': 5,
  'fault: blocked port': 5,
  'fault: full disk': 1,
  'fault: unhealthy service': 5,
  'fault: late failure': 5,
  'fault: failure while a worker stops': 5,
  'fault: outage during a switch': 5,
  'fault: drained node': 5,
  'fault: changed tags': 1,
  'fault: changed settings': 5,
  'fault: troubled pool': 5,
  'fault: reload': 5,
  'fault: refusing node': 5,
  'fault: replay': 100,
  'fault: forged commit': 20,
};

const totals = new Map<string, number>();

// To see what happens in one seed: npm run simulate -- --rollouts --story --from=SEED
async function runSeed(seed: number): Promise<void> {
  const { violations, counts } = await simulate(seed);
  expect.soft(violations, `seed ${seed}`).toEqual({});
  for (const [what, count] of counts) totals.set(what, (totals.get(what) ?? 0) + count);
}

test('rollouts succeed and keep their invariants under faults', { timeout: 900_000 }, async () => {
  for (let seed = 1; seed <= seeds.least; seed += 1) await runSeed(seed);

  for (const what of ['update succeeded', 'update failed', 'fault: crash', 'fault: partition'])
    expect.soft(totals.get(what) ?? 0, what).toBeGreaterThan(0);
});

test('they do so in every kind of fault and command', { tags: ['nightly'] }, async () => {
  const isCovered = () =>
    Object.entries(minimums).every(([what, minimum]) => (totals.get(what) ?? 0) >= minimum);

  for (let seed = seeds.least + 1; seed <= seeds.most && !isCovered(); seed += 1)
    await runSeed(seed);

  for (const [what, minimum] of Object.entries(minimums))
    expect.soft(totals.get(what) ?? 0, what).toBeGreaterThanOrEqual(minimum);
});

test.for(mutations)('the mutation "$name" still fits the source', ({ edits }) => {
  for (const [file, original] of edits) {
    const source = readFileSync(new URL(`../../src/${file}`, import.meta.url), 'utf8');
    expect(source, file).toContain(original);
  }
});

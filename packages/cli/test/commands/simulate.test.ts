// @module-tag ci
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

const size = { columns: 120, rows: 40 };

test("shows a cluster's timings, curves and traffic", async () => {
  const { code, stdout, stderr } = await run(['simulate', '-nodes=10', '-events=2', '-kill=1']);

  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(stdout).toMatch(
    /^10 nodes, profile lan, 0\.5 ms latency, 0 % loss, 1 joining, 1 killed, seed 1\n/,
  );
  expect(stdout).toMatch(/\na new node .*\nan event +[\d.]+ ms +[\d.]+ ms +[\d.]+ ms +0 %\n/);
  expect(stdout).toMatch(/\na killed node +[▁▂▃▄▅▆▇█]{50} [\d.]+ s\n/);
  expect(stdout).toMatch(/\nidle nodes( +[\d.]+){3}\n/);
  expect(stdout).toMatch(/Live nodes were reported as failed 0 times in \d+ s\.\n$/);
});

test('the same seed gives the same JSON', async () => {
  const args = ['simulate', '-nodes=5', '-events=1', '-kill=0', '-seed=7', '-format=json'];

  const one = await run(args);
  const other = await run(args);

  expect(one).toEqual(other);
  expect(JSON.parse(one.stdout)).toMatchObject({
    nodes: 5,
    joins: { expected: 4, missed: 0 },
    events: { expected: 5, missed: 0 },
    failures: { expected: 0, all_ms: null },
    false_failures: 0,
  });
});

test('on a terminal, each phase is announced on stderr', async () => {
  const { stderr } = await run(['simulate', '-nodes=3', '-events=0', '-kill=0'], { size });

  expect(stderr).toBe('Simulating idle nodes …\nSimulating joins …\n');
});

test.each([
  [['-nodes=1'], '-nodes=1 is too small (at least 2)'],
  [['-loss=most'], 'invalid -loss="most" (example: 5%)'],
  [['-loss=100%'], 'invalid -loss="100%" (example: 5%)'],
  [['-latency=-1ms'], '-latency must not be negative'],
  [['-events=-1'], '-events must not be negative'],
  [['-nodes=5', '-join=5'], '-join=5 must be from 0 to 4'],
  [['-nodes=5', '-kill=5'], '-kill=5 must be from 0 to 4'],
])('%j is refused', async (args, problem) => {
  const { code, stderr } = await run(['simulate', ...args]);

  expect(code).toBe(1);
  expect(stderr.split('\n')[0]).toBe(problem);
});

test.each([[['-nodes=1000000']], [['-nodes=20000', '-join=10000']]])(
  'a cluster that needs too much memory is refused immediately: %j',
  async (args) => {
    const { code, stderr } = await run(['simulate', ...args]);

    expect(code).toBe(1);
    expect(stderr).toMatch(/more memory than this machine has free \(enough for about \d+\)\n$/);
  },
);

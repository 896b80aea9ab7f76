import { expect, test } from 'vitest';
import { processDetails } from '../../src/deploy/commands/process-details.js';
import { usageIn } from '../../src/deploy/supervised/unit-usage.js';

test("the status shows each process's memory and restarts, as systemd reports them", () => {
  const units = [
    'NRestarts=0\nMemoryCurrent=88080384\nSubState=running',
    'NRestarts=12\nMemoryCurrent=[not set]\nSubState=auto-restart',
    'NRestarts=1\nMemoryCurrent=18446744073709551615\nSubState=running',
  ];
  const usage = usageIn(units.join('\n\n').split('\n'), ['web', 'mail-queue', 'clock']);

  const { lines, json } = processDetails(usage);

  expect(lines).toEqual([
    'web         88 MB        0 restarts',
    'mail-queue  not running  12 restarts',
    'clock       running      1 restart',
  ]);
  expect(json['processes']).toEqual([
    { name: 'web', running: true, memory_bytes: 88_080_384, restarts: 0 },
    { name: 'mail-queue', running: false, memory_bytes: null, restarts: 12 },
    { name: 'clock', running: true, memory_bytes: null, restarts: 1 },
  ]);
});

test('a node that has not reported its processes is not said to have none', () => {
  expect(processDetails(undefined)).toEqual({ lines: [], json: { processes: null } });
});

test('the status says so if a node cannot measure its processes', () => {
  expect(processDetails(null)).toEqual({
    lines: ["cannot measure its processes: see the agent's log"],
    json: { processes: null },
  });
});

test('a process that has been asked to stop is running until it exits', () => {
  expect(usageIn(['SubState=stop-sigterm'], ['worker'])).toMatchObject([{ isRunning: true }]);
});

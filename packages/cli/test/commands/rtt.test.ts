import type { CoordinateRecord } from '@tserf/client';
import { type FakeAgentOptions, fakeAgent } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

const at = (x: number, values: Partial<CoordinateRecord> = {}): CoordinateRecord => ({
  vec: [x, 0, 0, 0, 0, 0, 0, 0],
  error: 1.5,
  adjustment: 0,
  height: 1e-5,
  ...values,
});

const coordinates = {
  n1: at(0),
  n2: at(0.0004292),
  near: at(0.0001, { adjustment: -0.01 }),
  odd: at(0, { vec: [1, 2] }),
};

async function rtt(args: readonly string[], options: FakeAgentOptions = {}) {
  const stats = { agent: { name: 'n1' } };
  const agent = fakeAgent({ coordinates, stats, ...options });
  const result = await run(['rtt', ...args], { connect: agent.connect });
  return { ...result, calls: agent.calls };
}

test('the round-trip time is the distance between the coordinates', async () => {
  expect(await rtt(['n1', 'n2'])).toEqual({
    code: 0,
    stdout: 'Estimated n1 <-> n2 rtt: 0.449 ms\n',
    stderr: '',
    calls: [
      ['coordinate', 'n1'],
      ['coordinate', 'n2'],
    ],
  });
});

test("the second name defaults to the agent's own node", async () => {
  const { stdout, calls } = await rtt(['n2']);

  expect(stdout).toBe('Estimated n2 <-> n1 rtt: 0.449 ms\n');
  expect(calls[0]).toEqual(['stats']);
});

test('an adjustment that would make the distance negative is ignored', async () => {
  expect((await rtt(['n1', 'near'])).stdout).toBe('Estimated n1 <-> near rtt: 0.120 ms\n');
});

test('the JSON output has the unrounded time in milliseconds', async () => {
  expect(JSON.parse((await rtt(['-format=json', 'n1', 'n2'])).stdout)).toEqual({
    nodes: ['n1', 'n2'],
    rtt_ms: 0.4492,
  });
});

test.each([
  [['n1', 'no"such'], 'Could not find a coordinate for node "no\\"such"\n'],
  [['nosuch', 'n1'], 'Could not find a coordinate for node "nosuch"\n'],
  [
    ['n1', 'odd'],
    'Error getting coordinates: the coordinates have different dimensions (8 and 2)\n',
  ],
])('%j is an error', async (args, stdout) => {
  expect(await rtt(args)).toMatchObject({ code: 1, stdout, stderr: '' });
});

import { expect, test } from 'vitest';
import { stopResult } from '../../src/deploy/stopping/stop-command.js';

test('a stop succeeds once all nodes have stopped', () => {
  expect(stopResult('shop', [{ name: 'a' }, { name: 'b' }])).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining('shop has stopped on 2 nodes'),
  });
});

test('a stop fails, and names a node that may run the app', () => {
  expect(stopResult('shop', [{ name: 'a' }, { name: 'b', reason: 'it is stuck' }])).toMatchObject({
    exitCode: 1,
    text: expect.stringContaining('on 1 of 2 nodes\n  It may still run on b: it is stuck'),
  });
});

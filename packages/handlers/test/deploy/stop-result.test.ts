import { expect, test } from 'vitest';
import { stopResult } from '../../src/deploy/stopping/stop-command.js';

const stop = { by: 'ada', atMs: 1 };
const nodes = { configured: ['a', 'b'], orphaned: [], unreachable: [] };
const a = { name: 'a', stop, isCurrent: true };
const b = { ...a, name: 'b' };

test('a stop succeeds once all nodes have stopped', () => {
  expect(stopResult('shop', nodes, [a, b])).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining('shop has stopped on 2 nodes'),
  });
});

test.for<[string, object, object[]]>([
  ['b: it is not responding', {}, []],
  ['b: it has not accepted the stop', {}, [{ ...b, isCurrent: false }]],
  ['b: the unit is stuck', {}, [{ ...b, isCurrent: false, problem: 'the unit is stuck' }]],
  ['b: it has been started again', {}, [{ ...b, stop: undefined }]],
  ['c: the node is down', { unreachable: [{ name: 'c', reason: 'the node is down' }] }, [b]],
  ['c: shop is still installed', { orphaned: ['c'] }, [b]],
])('a stop fails, and names a node that may run the app: %s', ([reason, others, statuses]) => {
  expect(
    stopResult('shop', { ...nodes, ...others }, [a, ...(statuses as (typeof a)[])]),
  ).toMatchObject({
    exitCode: 1,
    text: expect.stringContaining(`It may still run on ${reason}`),
  });
});

import { expect, test } from 'vitest';
import { waitForInstances } from '../../src/index.js';
import { fakeAws, refusal } from '../fake-aws.js';

/** Reports an instance in each of the given states in turn, then keeps repeating the last one. */
function inStates(...states: readonly (string | Error)[]) {
  let at = 0;
  return () => {
    const state = states[Math.min(at++, states.length - 1)];
    if (state instanceof Error) throw state;
    return { Reservations: [{ Instances: [{ InstanceId: 'i-1', State: { Name: state } }] }] };
  };
}

test('keeps waiting while AWS throttles requests or is unreachable', async () => {
  const lost = Object.assign(new Error('connect'), { code: 'ENETUNREACH' });
  const throttled = refusal('RequestLimitExceeded', 'Slow down.', 503);
  const aws = fakeAws({ DescribeInstances: inStates('pending', lost, throttled, 'running') });

  const [instance] = await waitForInstances(aws, ['i-1'], 'running');

  expect(instance?.state).toBe('running');
});

test('a timeout reports the last observed state', async () => {
  const aws = fakeAws({ DescribeInstances: inStates('pending') });

  await expect(
    waitForInstances(aws, ['i-1', 'i-2'], 'running', { timeoutMs: 10 }),
  ).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: 'not running after 0.01 s: i-1: pending; i-2: not found yet',
  });
});

test('fails immediately if an instance has terminated', async () => {
  const aws = fakeAws({ DescribeInstances: inStates('pending', 'shutting-down') });

  await expect(waitForInstances(aws, ['i-1'], 'reachable')).rejects.toMatchObject({
    code: 'FAILED',
    message: 'i-1 is shutting-down',
  });
});

test('stops waiting if the credentials are rejected', async () => {
  const aws = fakeAws({ DescribeInstances: inStates('pending', refusal('ExpiredToken')) });

  await expect(waitForInstances(aws, ['i-1'], 'running')).rejects.toMatchObject({
    serviceCode: 'ExpiredToken',
  });
});

test('keeps waiting for an instance that is still reported as stopped just after its start', async () => {
  const aws = fakeAws({ DescribeInstances: inStates('stopped', 'running') });

  expect(await waitForInstances(aws, ['i-1'], 'running')).toMatchObject([{ state: 'running' }]);
});

test('gives up on one that stays stopped', async () => {
  const aws = fakeAws({ DescribeInstances: inStates('stopped') });

  await expect(waitForInstances(aws, ['i-1'], 'running', { timeoutMs: 600 })).rejects.toThrow(
    /i-1(:| is) stopped/,
  );
});

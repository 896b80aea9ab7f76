import { expect, test } from 'vitest';
import { performWithOwner } from '../src/executor/owner-restart.js';

test.each([
  ['apply', [], 'apply, restart', undefined],
  ['apply', ['restart'], 'apply, restart, undo', 'Error'],
  ['apply', ['apply'], 'apply', 'Error'],
  ['undo', [], 'undo, restart', undefined],
  ['check', [], 'check, health', undefined],
  ['check', ['health'], 'check, health, undo, restart', 'RestoredError'],
  ['check', ['health', 'restart'], 'check, health, undo, restart', 'StepError'],
] as const)('%s with the failures %j does: %s', async (step, failing, expected, errorName) => {
  const actions: string[] = [];
  const act = async (action: string) => {
    actions.push(action);
    if (failing.some((each) => each === action)) throw new Error('failed');
  };
  const owner = { restart: () => act('restart'), check: () => act('health') };
  const { signal } = new AbortController();

  const outcome = await performWithOwner(step, act, owner, signal).catch(({ name }) => name);

  expect([actions.join(', '), outcome]).toEqual([expected, errorName]);
});

import { expect, test } from 'vitest';
import { performWithOwner } from '../src/executor/owner-restart.js';
import { StepError } from '../src/resource/resource.js';

test.each([
  ['apply', [], 'apply, restart', undefined],
  ['apply', ['restart'], 'apply, restart, undo', 'Error'],
  ['apply', ['apply'], 'apply', 'Error'],
  ['undo', [], 'undo, restore', undefined],
  ['undo', ['restore'], 'undo, restore, apply, restart', 'RestoredError'],
  ['revert', [], 'undo, restore', 'RestoredError'],
  ['revert', ['restore'], 'undo, restore', 'StepError'],
] as const)('%s with the failures %j does: %s', async (step, failing, expected, errorName) => {
  const actions: string[] = [];
  const act = async (action: string) => {
    actions.push(action);
    if (failing.some((each) => each === action)) throw new Error('failed');
  };
  const owner = {
    restart: () => act('restart'),
    restore: () => act('restore'),
    failure: async () => new StepError('down'),
  };
  const { signal } = new AbortController();

  const outcome = await performWithOwner(step, act, owner, signal).catch(({ name }) => name);

  expect([actions.join(', '), outcome]).toEqual([expected, errorName]);
});

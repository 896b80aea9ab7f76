import { expect, test } from 'vitest';
import { afterCheck, newService } from '../../src/health/check-state.js';

const limits = { failures: 3, recoveries: 2 };

/**
 * Returns the state after each `+` or `-` result: up or down, in uppercase while the service is
 * flapping.
 */
function states(results: string, first = newService): string {
  let state = first;
  const letters = [...results].map((result) => {
    state = afterCheck(state, result === '-' ? { problem: 'status 503' } : {}, limits);
    const letter = state.isDown ? 'd' : 'u';
    return state.isFlapping ? letter.toUpperCase() : letter;
  });
  return letters.join('');
}

test('a service is down after three consecutive failures, and up after two successes', () => {
  expect(states('+--+---++')).toBe('uuuuuuddu');
});

test('the first check after startup takes effect immediately', () => {
  expect(states('-++')).toBe('ddu');
  expect(states('+', { ...newService, isDown: true })).toBe('u');
});

test('a service that flaps stays down until its results are steady', () => {
  const seen = states(`+${'------++++++'.repeat(5)}${'+'.repeat(50)}`);

  expect(seen).toMatch(/^u(uuddddduuuu.)+/);
  expect(seen).toMatch(/D{35,}u+$/);
});

test('a service that fails every other check is flapping, but not down', () => {
  expect(states('+-+-+-+-')).toBe('uuuuuuUU');
});

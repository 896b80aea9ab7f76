import { expect, test } from 'vitest';
import { HostBackoff } from '../../src/discovery/host-joiner.js';

const host = { host: '10.0.0.1', port: 7_946 };

/** Returns the numbers of the polls in which an unresponsive host is tried. */
function triesIn(polls: number, backoff = new HostBackoff()): number[] {
  const tried: number[] = [];
  for (let poll = 1; poll <= polls; poll += 1) {
    if (!backoff.isDue(host)) continue;
    tried.push(poll);
    backoff.failed(host);
  }
  return tried;
}

test('an unresponsive host is retried indefinitely with exponential backoff', () => {
  expect(triesIn(140)).toEqual([1, 2, 4, 8, 16, 32, 64, 96, 128]);
});

test('a successful join resets the interval', () => {
  const backoff = new HostBackoff();
  triesIn(16, backoff);

  backoff.joined(host);

  expect(triesIn(4, backoff)).toEqual([1, 2, 4]);
});

test('hosts with different ports are distinguished', () => {
  const backoff = new HostBackoff();
  backoff.failed(host);
  backoff.failed(host);

  expect(backoff.isDue({ ...host, port: 1 })).toBe(true);
  expect(backoff.isDue(host)).toBe(false);
});

test('above the limit, the oldest hosts are forgotten first', () => {
  const backoff = new HostBackoff();
  for (let port = 0; port < 1_100; port += 1) {
    backoff.failed({ host: '10.0.0.2', port });
    backoff.failed({ host: '10.0.0.2', port });
  }

  expect(backoff.isDue({ host: '10.0.0.2', port: 0 })).toBe(true);
  expect(backoff.isDue({ host: '10.0.0.2', port: 1_099 })).toBe(false);
});

import { expect, test } from 'vitest';
import { HostBackoff } from '../../src/discovery/host-joiner.js';

const host = { host: '10.0.0.1', port: 7_946 };

/** The polls, by number, in which a host that never answers is tried. */
function triesIn(polls: number, troubled = new HostBackoff()): number[] {
  const tried: number[] = [];
  for (let poll = 1; poll <= polls; poll += 1) {
    if (!troubled.isDue(host)) continue;
    tried.push(poll);
    troubled.failed(host);
  }
  return tried;
}

test('a host that does not answer is tried at growing intervals, without end', () => {
  expect(triesIn(140)).toEqual([1, 2, 4, 8, 16, 32, 64, 96, 128]);
});

test('a successful join resets the interval', () => {
  const troubled = new HostBackoff();
  triesIn(16, troubled);

  troubled.joined(host);

  expect(triesIn(4, troubled)).toEqual([1, 2, 4]);
});

test('hosts with different ports are distinguished', () => {
  const troubled = new HostBackoff();
  troubled.failed(host);
  troubled.failed(host);

  expect(troubled.isDue({ ...host, port: 1 })).toBe(true);
  expect(troubled.isDue(host)).toBe(false);
});

test('above the limit, the oldest hosts are forgotten first', () => {
  const troubled = new HostBackoff();
  for (let port = 0; port < 1_100; port += 1) {
    troubled.failed({ host: '10.0.0.2', port });
    troubled.failed({ host: '10.0.0.2', port });
  }

  expect(troubled.isDue({ host: '10.0.0.2', port: 0 })).toBe(true);
  expect(troubled.isDue({ host: '10.0.0.2', port: 1_099 })).toBe(false);
});

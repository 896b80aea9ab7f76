import { expect, test } from 'vitest';
import type { HaproxyServer } from '../../src/load-balancer/haproxy/servers.js';
import { contentsOf } from '../../src/load-balancer/haproxy/stats.js';

const header = '# pxname,svname,qcur,scur,status,check_status,last_chk,check_desc,';
const enabled: HaproxyServer = {
  name: 'web/s1',
  host: '10.0.0.1',
  port: 80,
  weight: 1,
  isDisabled: false,
  isDraining: false,
  isUp: true,
  hasChecks: true,
  unchangedForMs: 0,
};
const free = { ...enabled, isDisabled: true, weight: 0 };

function useOf(row: string, slot = enabled, countsAll = true) {
  const contents = contentsOf([slot], `${header}\nweb,s1,1,2,${row},`, { countsAll });
  return contents.state === 'up' ? contents.servers.get('10.0.0.1:80') : undefined;
}

test.each([
  ['UP,L4OK', 'used'],
  ['no check', 'used'],
  ['UP 1/3,L4OK', 'checking'],
  ['DOWN,INI', 'checking'],
  ['DOWN,L4OK', 'checking'],
  ['DOWN 1/2,L4OK', 'checking'],
  ['DOWN,* L4TOUT', 'rejected'],
  ['DRAIN,L4OK', 'excluded'],
])('a server with the status %s is %s', (row, state) => {
  expect(useOf(row)?.state).toBe(state);
});

test('a rejection quotes the check', () => {
  expect(useOf('DOWN,L7RSP,"no ""a"", no b",Layer7')?.reason).toBe('Layer7 (no "a", no b)');
});

test('counts active and queued requests, unless an old process may have more', () => {
  expect(useOf('MAINT', free)).toMatchObject({ state: 'removed', requests: 3 });
  expect(useOf('MAINT', free, false)).not.toHaveProperty('requests');
});

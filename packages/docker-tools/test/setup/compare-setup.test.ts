import { expect, test } from 'vitest';
import { compareSetup } from '../../src/setup/setup-db.js';

const idOf = (index: number) => `${index}`.repeat(64);

const inMap = (index: number, network: string, address?: string, veth = `veth${index}`) => ({
  node: `lab-00${index}`,
  containerId: idOf(index),
  network,
  address,
  macAddress: undefined,
  veth,
});

const setup = {
  date: '20260101-000000',
  hostName: undefined,
  privateAddress: undefined,
  publicAddress: undefined,
  rows: [1, 2].map((index) => ({
    index,
    containerId: idOf(index).slice(0, 12),
    address: `172.18.0.${index}`,
    veth: `veth${index}`,
    node: `lab-00${index}`,
  })),
};

const one = inMap(1, 'tserf-lab', '172.18.0.1');
const two = inMap(2, 'tserf-lab', '172.18.0.2');

test.each([
  ['nothing', [one, two], []],
  [
    'a second network and another cluster',
    [inMap(1, 'other', '172.19.0.1', 'veth9'), one, two, inMap(3, 'other', '172.19.0.3')],
    [],
  ],
  ['a removed container', [one], ['lab-002: container 222222222222 does not exist']],
  [
    'a restart',
    [one, inMap(2, 'tserf-lab', '172.18.0.2', 'veth7')],
    ['lab-002: veth is veth7, not veth2'],
  ],
  ['a new node', [one, two, inMap(3, 'tserf-lab', '172.18.0.3')], ['lab-003: not in the file']],
])('compares a setup.db after %s', (_, map, changes) => {
  expect(compareSetup(setup, map)).toEqual(changes);
});

import { expect, test } from 'vitest';
import { formatSetupDb, parseSetupDb, type Setup } from '../../src/setup/setup-db.js';

const setup: Setup = {
  date: '20170530-120501',
  hostName: undefined,
  privateAddress: '10.0.0.7',
  publicAddress: undefined,
  rows: [
    {
      index: 1,
      containerId: '7093858e60e4',
      address: '172.30.99.2',
      veth: 'veth79ebcb5',
      node: 'lab-001',
    },
    { index: 2, containerId: '0b1c44d1a9f2', address: undefined, veth: undefined, node: 'lab-002' },
  ],
};

const text = `Date: 20170530-120501
AWS EC2 instance host name: -
Private instance IP: 10.0.0.7
Public instance IP: -

DC-# DC-id        DC-privIP   DC-veth     Node-id
1    7093858e60e4 172.30.99.2 veth79ebcb5 lab-001
2    0b1c44d1a9f2 -           -           lab-002
`;

test('setup.db has aligned columns and round-trips', () => {
  expect(formatSetupDb(setup)).toBe(text);
  expect(parseSetupDb(text)).toEqual(setup);
});

test('parses columns separated by any number of spaces', () => {
  const loose = text.replaceAll(/(?<=\S) +(?=\S)/g, '   ').replaceAll('Date:   ', 'Date: ');

  expect(parseSetupDb(loose).rows).toEqual(setup.rows);
});

test('parses a file written by the script that tserf docker init replaces', () => {
  const old = `Date: 20170530-120501
AWS EC2 instance host name: ec2-34-1-2-3.example.com
Private instance IP: 10.0.0.7
Public instance IP: 34.1.2.3

DC-# DC-id        DC-privIP   DC-veth     Node-id
1 7093858e60e4 172.17.0.2 veth79ebcb5 ${'7093858e60e4'.padEnd(64, '0')}
`;

  expect(parseSetupDb(old)).toMatchObject({
    hostName: 'ec2-34-1-2-3.example.com',
    rows: [{ containerId: '7093858e60e4', address: '172.17.0.2', veth: 'veth79ebcb5' }],
  });
});

test.each([
  ['', 'not a setup.db: no line starts with "DC-#"'],
  [text.replace('1    7093', '1    x7093'), 'setup.db, line 7: expected DC-#, DC-id'],
])('rejects %j', (wrong, message) => {
  expect(() => parseSetupDb(wrong)).toThrow(message);
});

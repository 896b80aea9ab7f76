import { noOperatorsResponse } from '@tserf/signing';
import { expect, test } from 'vitest';
import type { RpcClient } from '../../src/connection/rpc-client.js';
import { askAllOperators } from '../../src/signing/operator-reports.js';

test('an agent that only acks is silent, not without operators', async () => {
  const acking = ['hung', 'plain', 'serf'];
  const client = {
    members: async () => ['cut-off', ...acking].map((name) => ({ name, status: 'alive' })),
    query: async () => [
      ...acking.map((from) => ({ type: 'ack', from })),
      { type: 'response', from: 'plain', text: noOperatorsResponse },
    ],
  } as unknown as RpcClient;
  const inventory = [
    { name: 'hung', plugins: [] },
    { name: 'plain', plugins: [] },
    { name: 'serf' },
  ];

  expect(await askAllOperators(client, async () => inventory)).toEqual([
    { node: 'cut-off', problem: 'no response' },
    { node: 'hung', problem: 'no response' },
    { node: 'plain' },
    { node: 'serf' },
  ]);
});

import { homedir } from 'node:os';
import { expect, test } from 'vitest';
import { rpcAddress } from '../src/rpc/rpc.js';

test('a leading ~ is expanded in the path of a socket', () => {
  expect(rpcAddress('~/rpc.sock', {})).toBe(`${homedir()}/rpc.sock`);
  expect(rpcAddress(undefined, { TSERF_RPC_ADDR: '~/rpc.sock' })).toBe(`${homedir()}/rpc.sock`);
});

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { queryMessage } from '../../../src/dns/update/messages.js';
import { sign, verify } from '../../../src/dns/update/tsig.js';

const key = {
  name: 'ddns',
  algorithm: 'hmac-sha256',
  secret: Buffer.from('secretsecretsecretsecret'),
} as const;

/** A request that BIND 9.18 accepted, and its response. */
const accepted = {
  nowMs: 1_797_613_523_000,
  signature:
    '0464646e730000fa00ff00000000003d0b686d61632d7368613235360000006b2567d3012c0020a321861af40f4a099c94a0f74829180adf10f94a9fef92c60143a7d44fd8d8e5000700000000',
  response:
    '00078400000100000001000107636c757374657204746573740000010001c00c000600010000003c002c096c6f63616c686f7374000a686f73746d6173746572c02a000000650000003c0000003c00000e100000003c0464646e730000fa00ff00000000003d0b686d61632d7368613235360000006b2567d3012c0020c0f59e8e6be209e26a4d088893b2f4ddc0d131df5e0a4635c3724c28f14db1f0000700000000',
  report: { error: 0, serverTime: undefined, isSigned: true },
};
/** The same request dated an hour earlier, which BIND rejected with BADTIME. */
const tooEarly = {
  nowMs: 1_797_609_923_000,
  signature:
    '0464646e730000fa00ff00000000003d0b686d61632d7368613235360000006b2559c3012c00205e78750711e47152498a0f7a2e0cb81b56dd764581440610a42ee721f1816d49000700000000',
  response:
    '00078009000100000000000107636c7573746572047465737400000100010464646e730000fa00ff0000000000430b686d61632d7368613235360000006b2559c3012c00202bdabedad34a97a3cc6fe822c3fc8a32a5acaf02613290e23555cff6071af22200070012000600006b2567d3',
  report: { error: 18, serverTime: 1_797_613_523, isSigned: true },
};

function request(nowMs: number) {
  const message = queryMessage('cluster.test', 'A');
  message.writeUInt16BE(7);
  return { message, ...sign(message, key, nowMs) };
}

test.each([accepted, tooEarly])('signs and verifies as BIND does', (exchange) => {
  const { message, bytes, mac } = request(exchange.nowMs);

  expect(bytes.subarray(message.length).toString('hex')).toBe(exchange.signature);
  expect(verify(Buffer.from(exchange.response, 'hex'), { key, requestMac: mac })).toEqual(
    exchange.report,
  );
});

test('a response that was altered in transit is never accepted', async () => {
  const response = Buffer.from(accepted.response, 'hex');
  const { mac } = request(accepted.nowMs);
  const signatureAt = response.indexOf('ddns') - 1;

  await fc.assert(
    fc.property(fc.nat(signatureAt - 1), fc.integer({ min: 1, max: 255 }), (at, change) => {
      const changed = Buffer.from(response);
      changed[at] = (changed[at] ?? 0) ^ change;
      let isAccepted: boolean;
      try {
        isAccepted = verify(changed, { key, requestMac: mac }).isSigned;
      } catch {
        isAccepted = false;
      }
      expect(isAccepted).toBe(false);
    }),
    { numRuns: 1_000 },
  );
});

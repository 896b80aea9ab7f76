import { describe, expect, test } from 'vitest';
import type { KeyOperation } from '../../../src/serf/input.js';
import type { KeyReport, SerfOutput } from '../../../src/serf/output.js';
import { encodeKeyText } from '../../../src/wire/key-text.js';
import { encodeSerfMessage } from '../../../src/wire/serf-codec.js';
import { Network, type NodeUnderTest } from '../nodes-under-test.js';

const key = (byte: number, length = 32) => new Uint8Array(length).fill(byte);
const text = (byte: number) => encodeKeyText(key(byte));

const keysAfter = (outputs: readonly SerfOutput[]) =>
  outputs.flatMap((output) => (output.type === 'keyringChanged' ? [output.keys] : []));

describe('the node that requests a key operation', () => {
  function clusterWith(keys: readonly Uint8Array[]) {
    const network = new Network();
    network.keys = keys;
    const [alpha, beta, gamma] = network.cluster('alpha', 'beta', 'gamma');
    if (alpha === undefined || beta === undefined || gamma === undefined) throw new Error('empty');
    return { network, alpha, beta, gamma };
  }

  let last = 0;
  function ask(node: NodeUnderTest, operation: KeyOperation, of?: Uint8Array): number {
    last += 1;
    node.feed({ type: 'keys', request: last, operation, key: of, relayFactor: 0 });
    return last;
  }

  const reportOf = (node: NodeUnderTest, request: number): KeyReport | undefined => {
    const done = node.outputs.find(
      (output) => output.type === 'keysDone' && output.request === request,
    );
    return done?.type === 'keysDone' ? done.report : undefined;
  };

  test('learns how many members have each key, and finishes when all have responded', () => {
    const { network, alpha } = clusterWith([key(1), key(2)]);
    const request = ask(alpha, 'list');

    network.runFor(1_599);

    expect(reportOf(alpha, request)).toEqual({
      numNodes: 3,
      numResponses: 3,
      numErrors: 0,
      messages: new Map(),
      keys: new Map([
        [text(1), 3],
        [text(2), 3],
      ]),
      primaryKeys: new Map([[text(1), 3]]),
    });
  });

  test('rotates the keys of all members step by step', () => {
    const { network, alpha, beta, gamma } = clusterWith([key(1)]);

    const requests = [
      ask(alpha, 'install', key(2)),
      ask(alpha, 'use', key(2)),
      ask(alpha, 'remove', key(1)),
    ];
    network.runFor(20_000);

    for (const request of requests) {
      expect(reportOf(alpha, request)).toMatchObject({
        numNodes: 3,
        numResponses: 3,
        numErrors: 0,
      });
    }
    for (const node of [alpha, beta, gamma]) {
      const changes = keysAfter(node.outputs);
      expect(changes).toEqual([[key(1), key(2)], [key(2), key(1)], [key(2)]]);
    }
  });

  test('learns which members refused, and why', () => {
    const { network, alpha } = clusterWith([key(1)]);
    const request = ask(alpha, 'use', key(9));

    network.runFor(5_000);

    const message = 'requested key is not in the keyring';
    expect(reportOf(alpha, request)).toMatchObject({
      numErrors: 3,
      messages: new Map(['alpha', 'beta', 'gamma'].map((name) => [name, message])),
      primaryKeys: new Map([['', 3]]),
    });
  });

  test('waits for missing members until the deadline, and counts them', () => {
    const { network, alpha, gamma } = clusterWith([key(1)]);
    gamma.isUp = false;
    const request = ask(alpha, 'install', key(2));

    network.runFor(1_500);
    expect(reportOf(alpha, request)).toBeUndefined();
    network.runFor(200);

    expect(reportOf(alpha, request)).toMatchObject({ numNodes: 3, numResponses: 2, numErrors: 0 });
  });

  test('counts invalid responses as errors', () => {
    const { network, alpha, gamma } = clusterWith([key(1)]);
    gamma.isUp = false;
    const request = ask(alpha, 'list');
    const query = network.carried.length;
    expect(query).toBeGreaterThan(0);
    network.runFor(1_000);
    const sent = network.carried.find(({ message }) => message.type === 'query')?.message;
    if (sent?.type !== 'query') throw new Error('no query');
    const answer = (from: string, payload: Uint8Array) =>
      alpha.receive({
        type: 'queryResponse',
        ltime: sent.ltime,
        id: sent.id,
        from,
        flags: 0,
        payload,
      });

    answer('gamma', Uint8Array.of(8, 0xc1));

    const report = reportOf(alpha, request);
    expect(report).toMatchObject({ numResponses: 3, numErrors: 1 });
    expect(report?.messages.get('gamma')).toMatch(/^Failed to decode key query response: /);
    const other = ask(alpha, 'list');
    network.runFor(5_000);
    expect(reportOf(alpha, other)).toMatchObject({ numResponses: 2 });
  });

  test('does not decode a response that is longer than a packet', () => {
    const { network, alpha, gamma } = clusterWith([key(1)]);
    gamma.isUp = false;
    const request = ask(alpha, 'list');
    network.runFor(1_000);
    const sent = network.carried.find(({ message }) => message.type === 'query')?.message;
    if (sent?.type !== 'query') throw new Error('no query');
    const keys = Array.from({ length: 20_000 }, (_, index) => String(index));
    const payload = encodeSerfMessage({
      type: 'keyResponse',
      result: true,
      message: '',
      keys,
      primaryKey: '',
    });

    const { ltime, id } = sent;
    alpha.receive({ type: 'queryResponse', ltime, id, from: 'gamma', flags: 0, payload });

    const report = reportOf(alpha, request);
    expect(report).toMatchObject({ numResponses: 3, numErrors: 1 });
    expect(report?.messages.get('gamma')).toMatch(
      /^Failed to decode key query response: \d+ bytes/,
    );
    expect(report?.keys.size).toBe(1);
  });

  test('gets an error when the query cannot be sent', () => {
    const { alpha } = clusterWith([key(1)]);

    const request = ask(alpha, 'install', new Uint8Array(2_000));

    expect(alpha.result(request)).toBe('query exceeds limit of 1024 bytes');
    expect(alpha.outputs.some(({ type }) => type === 'keysDone')).toBe(false);
  });

  test('limits the number of queued requests', () => {
    const { alpha } = clusterWith([key(1)]);
    const requests = Array.from({ length: 66 }, () => ask(alpha, 'install', key(2)));

    expect(alpha.result(requests.at(-1) ?? -1)).toBe('too many pending key operations (limit: 64)');
    expect(alpha.result(requests[1] ?? -1)).toBeUndefined();
  });
});

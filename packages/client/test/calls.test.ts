import { expect, expectTypeOf, test } from 'vitest';
import { askerOver } from '../src/calls/send.js';
import {
  callBody,
  decodeQuery,
  decodeReply,
  encodeFailure,
  encodeQuery,
  encodeSuccess,
  parseWireName,
  wireName,
} from '../src/calls/wire.js';
import { defineProtocol, type InputOf, type OutputOf, type Schema } from '../src/index.js';
import { inputDigest } from '../src/protocol.js';

const schemaOf = <T>(type: string): Schema<T> => ({
  '~standard': {
    validate: (value) =>
      typeof value === type ? { value: value as T } : { issues: [{ message: `not a ${type}` }] },
  },
});
const text = schemaOf<string>('string');
const number = schemaOf<number>('number');

const protocol = defineProtocol({
  plugin: 'backup',
  requests: { prune: { permission: 'plugin', input: number } },
  queries: {
    run: {
      permission: 'plugin',
      input: text,
      output: number,
      signed: { action: 'backup', resource: (volume) => volume.toLowerCase() },
    },
    done: { permission: 'member', input: text },
  },
});
const { run, done } = protocol.queries;

/** Creates an asker whose queries receive these replies. */
function askerWith(replies: Readonly<Record<string, Uint8Array>>) {
  const sent: string[] = [];
  const asker = askerOver(async (name) => {
    sent.push(name);
    async function* updates() {
      for (const [from, payload] of Object.entries(replies))
        yield { type: 'response', from, payload };
    }
    return { updates: updates(), close: () => {} };
  });
  return { ...asker, sent };
}

test('infers input and output types from the schemas', () => {
  expectTypeOf<InputOf<typeof run>>().toEqualTypeOf<string>();
  expectTypeOf<OutputOf<typeof run>>().toEqualTypeOf<number>();
  expectTypeOf<OutputOf<typeof protocol.requests.prune>>().toEqualTypeOf<undefined>();
  expectTypeOf<keyof typeof protocol.queries>().toEqualTypeOf<'run' | 'done'>();
});

test.each([
  [{ permission: 'write' }, "'permission' must be one of read, plugin, member"],
  [{ input: undefined }, "'input' must be a schema"],
  [{ singed: {} }, "unknown key 'singed'"],
  [{ permission: 'read', signed: run.signed }, "cannot have the permission 'read'"],
  [{ signed: { action: 'a.b', resource: String } }, 'lowercase letters and dashes'],
])('a declaration with %o is rejected', (change, message) => {
  const queries = { run: { permission: 'plugin', input: text, ...change } } as never;
  expect(() => defineProtocol({ plugin: 'backup', queries })).toThrow(message);
});

test('the wire name includes the permission, and malformed names do not parse', () => {
  expect(parseWireName(wireName(run))).toMatchObject({ permission: 'plugin', plugin: 'backup' });
  for (const rest of ['read/a', 'read/a/b/c', 'all/a/b', 'read/a*/b'])
    expect(parseWireName(`_serf_tserf_plugin/${rest}`)).toBeUndefined();
});

test('bytes that contain newlines survive the round trip', async () => {
  const bytes = Buffer.from('a\nb\n');
  const body = callBody({ version: 2 }, 'x\ny', { bytes, signedCommand: 'one\ntwo' });
  expect(decodeQuery(encodeQuery(body, true))).toEqual({ ...body, isOneWay: true });
  expect(await decodeReply(run, encodeSuccess(7, bytes))).toEqual({
    status: 'ok',
    output: 7,
    bytes,
  });
});

test.each(['', 'null\n', '{"output":"7"}\n', '{"code":"FAILED"}\n', '{"output":7}'])(
  'the reply %j is invalid',
  async (reply) => {
    expect(await decodeReply(run, Buffer.from(reply))).toMatchObject({ code: 'INVALID_REPLY' });
  },
);

test('a digest covers the call, its input and its bytes', () => {
  const digests = [
    inputDigest(run, 1),
    inputDigest(done, 1),
    inputDigest(run, 12),
    inputDigest(run, 1, Buffer.from('2')),
  ];
  expect(new Set(digests).size).toBe(4);
});

test('ignores replies from members that were not queried', async () => {
  const refusal = encodeFailure({ code: 'REFUSED', message: 'no' });
  const { ask } = askerWith({ a: encodeSuccess(1), stranger: encodeSuccess(2), b: refusal });
  const replies = [];
  for await (const reply of ask(run, 'db', { nodes: ['a', 'b'] })) replies.push(reply);
  expect(replies).toMatchObject([
    { from: 'a', output: 1 },
    { from: 'b', code: 'REFUSED', message: 'no' },
  ]);
});

test('an empty list of nodes sends nothing', async () => {
  const { ask, tell, sent } = askerWith({});
  await ask(run, 'db', { nodes: [] }).next();
  await tell(done, 'db', { nodes: [] });
  expect(sent).toEqual([]);
});

test('an error with a code from a newer version keeps its message', async () => {
  const reply = Buffer.from('{"code":"OVERHEATED","message":"too hot"}\n');

  expect(await decodeReply(run, reply)).toEqual({
    status: 'error',
    code: 'FAILED',
    message: 'too hot',
  });
});

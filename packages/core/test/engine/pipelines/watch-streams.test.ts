import { expect, test } from 'vitest';
import { ConnectionError } from '../../../src/net/connection.js';
import { remote } from '../recorder-world.js';
import { frameOf, ShellUnderTest, sentOn } from '../shell-under-test.js';

const watch = { type: 'watch', watch: 7, node: 'n9', to: remote } as const;
const ack = frameOf({ type: 'ack', receivedBytes: 0 });
const goodbye = frameOf({ type: 'goodbye', reason: '' });
const errorWith = (code: string) => new ConnectionError(code, { code });

test.each([
  ['is closed', 'closed', [undefined]],
  ['is reset', 'reset', [errorWith('ECONNRESET')]],
  ['gets a goodbye', 'goodbye', [goodbye, undefined]],
  ['gets half a goodbye', 'failed', [goodbye.slice(0, 8), undefined]],
  ['gets only the header of a goodbye', 'failed', [goodbye.slice(0, 5), errorWith('ECONNRESET')]],
  ['gets a frame that it cannot read', 'failed', [new Uint8Array(9), undefined]],
  ['times out', 'failed', [errorWith('ETIMEDOUT')]],
])('a watch stream that %s is reported as %s', async (_, end, chunks) => {
  const node = new ShellUnderTest();
  await node.perform(watch);
  const [connection] = node.connections;

  connection?.arrive(ack.slice(), ...chunks);
  await node.turns();

  expect(sentOn(connection).first).toMatchObject({ hello: { node: 'n9', isWatch: true } });
  expect(node.inputs).toEqual([
    { type: 'watchOpened', watch: 7 },
    { type: 'watchEnded', watch: 7, end },
  ]);
  expect(connection).toMatchObject({ ending: 'destroyed', keepAliveMs: 30_000 });
});

test('a stream is not established until the member has answered', async () => {
  const node = new ShellUnderTest();
  await node.perform(watch);

  node.connections[0]?.arrive(undefined);
  await node.turns();

  expect(node.inputs).toEqual([{ type: 'watchEnded', watch: 7, end: 'closed' }]);
});

test('a stream that is no longer wanted is closed, even while it is being dialed', async () => {
  const node = new ShellUnderTest();

  await node.perform(watch, { type: 'unwatch', watch: 7 });

  expect(node.connections).toMatchObject([{ ending: 'destroyed', written: [] }]);
  expect(node.inputs).toEqual([]);
});

test.each([
  [undefined, 'open'],
  ['ECONNREFUSED', 'refused'],
  ['ETIMEDOUT', 'silent'],
  ['EHOSTUNREACH', 'silent'],
  ['EMFILE', 'unknown'],
  ['ENETUNREACH', 'unknown'],
])('a port whose dial ends with %s is %s', async (code, port) => {
  const node = new ShellUnderTest();
  node.dialFailure = code === undefined ? undefined : errorWith(code);

  await node.perform({ type: 'checkPort', watch: 7, to: remote, timeoutMs: 500 });

  expect(node.inputs).toEqual([{ type: 'portChecked', watch: 7, port }]);
  expect(node.connections.filter(({ ending }) => ending === 'open')).toEqual([]);
});

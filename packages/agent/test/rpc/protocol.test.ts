import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  answer,
  emptyMembers,
  FakeHost,
  handshake,
  ok,
  request,
  startServer,
  text,
} from './fake-host.js';

const stop = (seq: string) => `82${text('Command')}${text('stop')}${text('Seq')}${seq}80`;

function emptyHost(): FakeHost {
  const host = new FakeHost();
  host.list = [];
  return host;
}

test.each([
  '00',
  '7f',
  'cc80',
  'ce7fffffff',
  'cf0000000100000000',
  'cf0020000000000000',
  'cf8000000000000005',
  'cfffffffffffffffff',
])('Seq %s is echoed unchanged', async (seq) => {
  await using rpc = await startServer();
  const client = await (await rpc.connect()).shakeHands();

  client.send(stop(seq));

  await client.expect(`82${text('Error')}${text('')}${text('Seq')}${seq}`);
});

test('a Seq is returned in its shortest encoding', async () => {
  await using rpc = await startServer();
  const client = await (await rpc.connect()).shakeHands();

  client.send(stop('cf0000000000000007'), stop('d107d0'));

  await client.expect(ok(7), `82${text('Error')}${text('')}${text('Seq')}cd07d0`);
});

test('a request may arrive byte by byte', async () => {
  await using rpc = await startServer({}, emptyHost());
  const client = await rpc.connect();

  for (const byte of Buffer.from(handshake + request('members', 1), 'hex')) {
    client.socket.write(Uint8Array.of(byte));
    await new Promise((resolve) => setImmediate(resolve));
  }

  await client.expect(ok(0), ok(1), emptyMembers);
});

test('a hundred requests in one segment are answered in order', async () => {
  await using rpc = await startServer({}, emptyHost());
  const client = await rpc.connect();
  const numbers = Array.from({ length: 100 }, (_, index) => index + 1);

  client.send(handshake, ...numbers.map((seq) => request('members', seq)));

  await client.expect(ok(0), ...numbers.map((seq) => ok(seq) + emptyMembers));
});

test('requests are answered even if the client has closed its half of the connection', async () => {
  await using rpc = await startServer({}, emptyHost());
  const client = await rpc.connect();

  client.send(handshake, request('members', 1));
  client.socket.end();

  expect(await client.untilClosed()).toBe(ok(0) + ok(1) + emptyMembers);
});

test('a slow command delays only requests of its own connection, not its event streams', async () => {
  const host = emptyHost();
  let finishJoin = (_joined: number) => {};
  host.join = () => new Promise((resolve) => (finishJoin = resolve));
  await using rpc = await startServer({}, host);
  const client = await (await rpc.connect()).shakeHands();
  const other = await (await rpc.connect()).shakeHands();
  client.send(request('stream', 1), '80');
  await client.expect(ok(1));

  client.send(request('join', 2), '80', request('members', 3));
  other.send(request('members', 4));
  await other.expect(ok(4), emptyMembers);
  host.emit({ type: 'member-join', members: [] });

  await client.expect(ok(1), '82a54576656e74ab6d656d6265722d6a6f696ea74d656d6265727390');
  finishJoin(1);
  await client.expect(ok(2), '81a34e756d01', ok(3), emptyMembers);
});

describe('malformed input closes the connection without a reply, and a new connection works:', () => {
  const nested = (depth: number) => `81a158${'91'.repeat(depth - 1)}90`;
  test.each([
    ['no msgpack', 'c1', 'failed to decode request header: '],
    ['an HTTP request', Buffer.from('GET / HTTP/1.1\r\n\r\n').toString('hex'), 'failed to decode'],
    ['a number for a header', '07', 'failed to decode request header: '],
    ['text for a header', 'a161', 'failed to decode request header: '],
    ['bin for a header', 'c40161', 'failed to decode request header: '],
    ['text for Seq', `82${text('Command')}${text('members')}${text('Seq')}a131`, 'failed to'],
    ['a negative Seq', `82${text('Command')}${text('members')}${text('Seq')}ff`, 'failed to'],
    [
      'a body that is text',
      `${request('join', 1)}a161`,
      'Failed to evaluate request: decode failed',
    ],
    ['a body that is a number', `${request('join', 1)}07`, 'Failed to evaluate request: decode'],
    ['a number for Node', `${request('force-leave', 1)}81${text('Node')}07`, 'Failed to evaluate'],
    ['2 for Prune', `${request('force-leave', 1)}81${text('Prune')}02`, 'Failed to evaluate'],
    [
      'text for Version',
      `${request('handshake', 1)}81${text('Version')}a131`,
      'Failed to evaluate',
    ],
    ['nesting of 33', request('join', 1) + nested(33), 'Failed to evaluate request: decode failed'],
    [
      'a header of 1 MiB',
      `81a158db00100000${'61'.repeat(1024 * 1024)}`,
      'failed to decode request',
    ],
    ['a list of 2^32−1', `${request('join', 1)}81${text('Existing')}ddffffffff`, 'Failed to'],
  ])('%s', async (_what, bytes, logged) => {
    await using rpc = await startServer({}, emptyHost());
    const client = await (await rpc.connect()).shakeHands();

    client.send(bytes);

    expect(await client.untilClosed()).toBe('');
    expect(rpc.lines.at(-1)).toContain(`[ERR] agent.ipc: ${logged}`);
    const next = await (await rpc.connect()).shakeHands();
    next.send(request('members', 1));
    await next.expect(ok(1), emptyMembers);
  });
});

describe('unusual input that Go accepts is accepted:', () => {
  const member = (node: string) => ['forceLeave', node, { prune: false }];
  test.each([
    [
      'bin for Command',
      `82${text('Command')}c40b${Buffer.from('force-leave').toString('hex')}${text('Seq')}0181${text('Node')}a178`,
      'x',
    ],
    ['a nil body', `${request('force-leave', 1)}c0`, ''],
    [
      'unknown keys of any value',
      `${request('force-leave', 1)}84${text('A')}cb3ff0000000000000${text('B')}d6ff00000000${text('C')}9180${text('Node')}a178`,
      'x',
    ],
    ['a key twice', `${request('force-leave', 1)}82${text('Node')}a179${text('Node')}a178`, 'x'],
    [
      'nesting of 32',
      `${request('force-leave', 1)}82${text('Node')}a178a158${'91'.repeat(30)}90`,
      'x',
    ],
  ])('%s', async (_what, bytes, node) => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();

    client.send(bytes);

    await client.expect(ok(1));
    expect(rpc.host.asked).toEqual([member(node)]);
  });
});

describe('a field that a header omits', () => {
  test('keeps its value from the previous header, even Seq and Command', async () => {
    await using rpc = await startServer({}, emptyHost());
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('members', 5), `81${text('Command')}${text('members')}`);
    await client.expect(ok(5), emptyMembers, ok(5), emptyMembers);
    client.send('80', `81${text('Seq')}06`, `82${text('Command')}c0${text('Seq')}07`);

    await client.expect(ok(5), emptyMembers, ok(6), emptyMembers);
    expect(await client.untilClosed()).toBe(answer(7, 'Unsupported command'));
  });

  test('differs from nil, which sets Seq to zero', async () => {
    await using rpc = await startServer({}, emptyHost());
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('members', 5), `82${text('Command')}${text('members')}${text('Seq')}c0`);

    await client.expect(ok(5), emptyMembers, ok(0), emptyMembers);
  });

  test('can be every field: a nil header is not a command', async () => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('stop', 5), '80', 'c0');

    expect(await client.untilClosed()).toBe(ok(5) + answer(0, 'Unsupported command'));
    expect(rpc.lines.at(-1)).toContain("command '' not recognized");
  });
});

test('an unexpected body runs the command again, as in Go', async () => {
  await using rpc = await startServer({}, emptyHost());
  const client = await (await rpc.connect()).shakeHands();

  client.send(request('members', 1), '81a4586578740a', request('members', 2));

  await client.expect(ok(1), emptyMembers, ok(1), emptyMembers, ok(2), emptyMembers);
});

test('an unknown command is refused and logged in one line', async () => {
  await using rpc = await startServer();
  const client = await (await rpc.connect()).shakeHands();

  client.send(request('nope\nfoo', 5), handshake);

  expect(await client.untilClosed()).toBe(answer(5, 'Unsupported command'));
  expect(rpc.lines.at(-1)).toBe(
    "[ERR] agent.ipc: Failed to evaluate request: command 'nope\\nfoo' not recognized",
  );
});

test('the server waits for the rest of an incomplete object', async () => {
  await using rpc = await startServer({}, emptyHost());
  const client = await (await rpc.connect()).shakeHands();
  const bytes = request('members', 1);

  client.send(bytes.slice(0, 20));
  const other = await (await rpc.connect()).shakeHands();
  other.send(request('members', 2));
  await other.expect(ok(2), emptyMembers);
  client.send(bytes.slice(20));

  await client.expect(ok(1), emptyMembers);
});

test("a client's connection is logged, but not its disconnection", async () => {
  await using rpc = await startServer();
  const client = await (await rpc.connect()).shakeHands();
  const { localPort } = client.socket;

  client.socket.end();
  await client.untilClosed();

  expect(rpc.lines).toEqual([`[INFO] agent.ipc: Accepted client: 127.0.0.1:${localPort}`]);
});

describe('with a token', () => {
  const auth = (seq: number, key: string) =>
    `${request('auth', seq)}81${text('AuthKey')}${text(key)}`;

  test('a command before authentication is refused once, and its body is skipped', async () => {
    await using rpc = await startServer({ authKey: 'k' });
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('join', 1), '80', request('nope', 2), auth(3, 'k'), stop('04'));

    await client.expect(answer(1, 'Authentication required'));
    await client.expect(answer(2, 'Authentication required'), ok(3), ok(4));
    expect(rpc.host.asked).toEqual([]);
    const warnings = rpc.lines.filter((line) => line.includes('before auth'));
    expect(warnings).toEqual(['[WARN] agent.ipc: Client sending commands before auth']);
  });

  test('a wrong token after the right one changes nothing', async () => {
    await using rpc = await startServer({ authKey: 'k' });
    const client = await (await rpc.connect()).shakeHands();

    client.send(auth(1, 'wrong'), auth(2, 'k'), auth(3, 'wrong'), stop('04'));

    const invalid = 'Invalid authentication token';
    await client.expect(answer(1, invalid), ok(2), answer(3, invalid), ok(4));
  });

  test('without a configured token, only the empty one is valid', async () => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();

    client.send(auth(1, ''), auth(2, 'k'), stop('03'));

    await client.expect(ok(1), answer(2, 'Invalid authentication token'), ok(3));
  });

  test('the handshake is still needed', async () => {
    await using rpc = await startServer({ authKey: 'k' });
    const client = await rpc.connect();

    client.send(auth(1, 'k'));

    expect(await client.untilClosed()).toBe(answer(1, 'Handshake required'));
  });
});

test.each([
  ['80'],
  [`81${text('version')}01`],
  [`81${text('Version')}c0`],
  [`81${text('Version')}02`],
])('a handshake of %s asks for an unsupported version, and may be repeated', async (body) => {
  await using rpc = await startServer();
  const client = await rpc.connect();

  client.send(request('handshake', 1), body, handshake);

  await client.expect(answer(1, 'Unsupported IPC version'), ok(0));
});

test("a handshake for a later version of tserf's commands is refused with both versions", async () => {
  await using rpc = await startServer();
  const client = await rpc.connect();

  client.send(request('handshake', 1), `82${text('Version')}01${text('TserfVersion')}02`, 'c1');

  expect(Buffer.from(await client.untilClosed(), 'hex').toString()).toMatch(
    /runs tserf \S+, and does not support version 2 of tserf's RPC commands, only version 1/,
  );
});

test('the server survives arbitrary bytes', async () => {
  await using rpc = await startServer({}, emptyHost());

  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 64 }), async (noise) => {
      const client = await (await rpc.connect()).shakeHands();
      client.send(Buffer.from(noise).toString('hex'));
      client.socket.end();
      await client.untilClosed();
    }),
    { numRuns: 50 },
  );

  const client = await (await rpc.connect()).shakeHands();
  client.send(request('members', 1));
  await client.expect(ok(1), emptyMembers);
});

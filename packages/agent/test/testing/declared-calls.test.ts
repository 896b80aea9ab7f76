import { CallError } from '@tserf/client';
import { expect, test } from 'vitest';
import { TestHandler, TestOperator, testMember } from '../../src/testing/index.js';
import { backup, protocol } from './backup.js';

const ada = new TestOperator('ada');
const bob = new TestOperator('bob', { roles: ['backup.logs@tserf'] });
const operators = [ada, bob];
const { run, broken } = protocol.queries;

test('a signed query reaches the plugin, and its effects and audit records are visible', async () => {
  await using handler = await TestHandler.start(backup, { operators });

  const reply = await handler.ask(run, {}, { signer: ada, bytes: new Uint8Array(3) });

  expect(reply).toMatchObject({ from: 'self', status: 'ok', output: 'db by ada' });
  expect(handler.timeline).toMatchObject([{ title: 'Backed up db', by: 'ada', nodes: ['self'] }]);
  expect(handler.gauges).toMatchObject([{ name: 'size_bytes', value: 3 }]);
  expect(handler.auditLog).toMatchObject([
    { action: 'backup', resource: 'db', signer: 'ada', result: 'accepted' },
    { action: 'backup', resource: 'db', signer: 'ada', result: 'succeeded' },
  ]);
});

const signedWith = async (fields: object, input = {}) => ({
  signedCommand: await ada.signCall(run, input, { ...fields }),
});

test.each([
  ['no signature', async () => ({}), /not signed/],
  ['a missing role', async () => ({ signer: bob }), /backup\.db@tserf/],
  ['an unknown key', async () => ({ signer: new TestOperator('ada') }), /key/],
  ['another input', () => signedWith({}, { volume: 'db' }), /does not match the signature/],
  ['another target', () => signedWith({ to: { name: 'other' } }), /not for this node/],
  ['another trust domain', () => signedWith({ trustDomain: 'staging' }), /'staging'/],
  ['an old signature', () => signedWith({ atMs: Date.now() - 600_000 }), /expired/],
])('a query with %s is refused and audited', async (_, signing, reason) => {
  await using handler = await TestHandler.start(backup, { operators });

  const reply = await handler.ask(run, {}, await signing());

  expect(reply).toMatchObject({ code: 'REFUSED', message: expect.stringMatching(reason) });
  expect(handler.counters).toEqual({});
  expect(handler.auditLog).toMatchObject([{ result: 'refused' }]);
});

test('a replayed query is refused', async () => {
  await using handler = await TestHandler.start(backup, { operators });
  const signing = await signedWith({});

  expect(await handler.ask(run, {}, signing)).toMatchObject({ status: 'ok' });
  expect(await handler.ask(run, {}, signing)).toMatchObject({ code: 'REFUSED' });
});

test('a plugin verifies commands itself with context.operators', async () => {
  await using handler = await TestHandler.start(backup, { operators });
  const wipe = (signer: TestOperator) =>
    handler.call(protocol.requests.wipe, {
      command: signer.sign({ action: 'wipe', resource: '' }),
    });

  expect(await wipe(ada)).toBe('wiped by ada');
  expect(await wipe(bob)).toContain('wipe@tserf');
});

test('a plugin that takes signed commands is refused without operators, as by an agent', async () => {
  await expect(TestHandler.start(backup)).rejects.toThrow(
    /needs the 'operators' setting.*new TestOperator/,
  );
});

test('invalid input and failures have the codes that a client gets', async () => {
  await using handler = await TestHandler.start(backup, { operators });
  const invalid = { code: 'INVALID_INPUT' };

  await expect(handler.call(protocol.requests.wipe, {} as never)).rejects.toMatchObject(invalid);
  await expect(handler.tell(broken, { volume: 1 } as never)).rejects.toMatchObject(invalid);
  expect(await handler.ask(run, { volume: 'missing' }, { signer: ada })).toMatchObject({
    code: 'FAILED',
    message: 'no such volume',
  });
});

test('the plugin gets its own reply and those that the test gives for other members', async () => {
  await using handler = await TestHandler.start(backup, {
    operators,
    options: { label: 'mine' },
    members: ['a', 'b', 'c'].map((name) => testMember({ name })),
    reply: () => ({ a: 'theirs', b: new CallError('REFUSED', 'no'), c: 7 }),
  });

  const census = await handler.call(protocol.requests.census, {});

  expect(census).toEqual(['a: theirs', 'b: REFUSED', 'c: INVALID_REPLY', 'self: mine']);
  expect(handler.asked).toMatchObject([{ plugin: 'backup', name: 'label', input: {} }]);
});

test('a service that the plugin reports is listed, and sets the down tag', async () => {
  await using handler = await TestHandler.start(backup, { operators });

  await handler.tell(broken, { volume: 'logs' });

  expect(handler.services).toMatchObject([{ name: 'logs', state: 'down', reason: 'disk error' }]);
  await expect.poll(() => handler.member('self').tags).toEqual({ down: 'logs' });
});

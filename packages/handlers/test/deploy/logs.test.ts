import { join } from 'node:path';
import { TestCluster, TestHandler, TestOperator } from '@tserf/agent/testing';
import { invokeCommand, recordIo } from '@tserf/command/testing';
import { newTickets } from '@tserf/signing';
import { expect, onTestFinished, test, vi } from 'vitest';
import deploy from '../../src/deploy/index.js';
import { command } from '../../src/deploy/logs/commands/index.js';
import { MergedLines } from '../../src/deploy/logs/commands/merged-lines.js';
import { logsProtocol } from '../../src/deploy/logs/protocol.js';
import { logsTask } from '../../src/deploy/logs/task.js';
import { Session } from '../../src/shared/sessions/session.js';
import { testDir } from '../shared/files.js';

const shopWith = (log?: string) => ({ apps: { shop: { dir: join(testDir(), 'shop'), log } } });

test('reading logs needs its own role, is audited, and names the nodes that fail', {
  tags: ['ci'],
  timeout: 180_000,
}, async () => {
  const ada = new TestOperator('ada', { roles: ['logs.shop@tserf'] });
  const ci = new TestOperator('ci', { roles: ['deploy.*@tserf'] });
  await using cluster = await TestCluster.start(deploy, {
    nodes: [
      { name: 'a', options: shopWith(String.raw`printf 'old\n\033[2Jone\ntwo\n'`) },
      { name: 'web-2', options: shopWith() },
      { name: 'laptop', options: {} },
      { name: 'db', hasPlugin: false },
    ],
    operators: [ada, ci],
  });
  const logs = (signer: TestOperator, ...args: string[]) =>
    invokeCommand(command, args, { env: cluster.node('laptop').env(signer) });

  const all = await logs(ada, 'shop', '-lines=2');
  const one = await logs(ada, 'shop', '-lines=1', '-to=name=a', '-format=json');
  const refused = await logs(ci, 'shop');

  expect(all.stdout).toBe('a     | \\x1b[2Jone\na     | two\n');
  expect(all.stderr).toMatch(/^Signing logs.shop@tserf.*\nweb-2: failed: .*'log' option.*\n$/);
  expect(all.code).toBe(1);
  expect(JSON.parse(one.stdout)).toEqual({ node: 'a', process: null, time: null, text: 'two' });
  expect(one.code).toBe(0);
  expect(refused.stdout + refused.stderr).toContain('ci does not have the role logs.shop@tserf');
  expect(refused.code).toBe(1);
  expect(cluster.node('a').auditLog.slice(0, 2)).toMatchObject([
    { action: 'logs', resource: 'shop', signer: 'ada', result: 'accepted' },
    { result: 'succeeded' },
  ]);
  expect((await logs(ada, 'shpo')).stdout).toContain("has an app 'shpo'");
  expect((await logs(ada, 'shop.worker')).stdout).toContain('tserf logs shop -process=worker');
});

test("a member cannot read an app's logs without a signature, or by replaying a command", async () => {
  const ada = new TestOperator('ada');
  await using handler = await TestHandler.start(deploy, {
    options: shopWith('echo private'),
    operators: [ada],
  });
  const { ticketKey, ticketFor } = newTickets();
  const fields = { action: 'logs', resource: 'shop', lines: 1, follows: false, ticketKey };
  const signed = ada.sign(fields);
  const poll = (ticket: string, signedCommand?: string, app = 'shop') =>
    handler.ask(logsProtocol.queries.logs, {
      app,
      ticket,
      signedCommand,
      offset: 0,
      action: 'read',
    });
  const refusal = (reason: string) => ({
    output: { end: { reason: expect.stringContaining(reason) } },
    bytes: { length: 0 },
  });

  expect(await poll(ticketFor('self'), JSON.stringify(fields))).toMatchObject(
    refusal('not signed'),
  );
  expect(await poll(ticketFor('self'), signed, 'other')).toMatchObject(
    refusal('a different action or resource'),
  );
  await poll(ticketFor('self'), signed);
  expect(await poll(ticketFor('evil'), signed)).toMatchObject(refusal('did not send the command'));
  expect(await poll(ticketFor('evil'))).toMatchObject(refusal('has no record of the command'));
});

test('needs no signature with unsigned: true', async () => {
  const options = { ...shopWith('echo one'), unsigned: true };
  await using cluster = await TestCluster.start(deploy, { nodes: ['a'], options });

  const result = await invokeCommand(command, ['shop'], { env: cluster.node('a').env() });

  expect(result).toEqual({ code: 0, stdout: 'a | one\n', stderr: '' });
});

test('a node drops new lines for a slow reader, and says how many', async () => {
  const count = 5_000;
  let hasPrinted = false;
  const task = logsTask('shop', {
    async *logs({ signal }) {
      for (let line = 0; line < count; line += 1) yield { text: 'x'.repeat(1_000) };
      hasPrinted = true;
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    },
  });
  const session = new Session(
    (io) => task.run({ lines: 0, follows: true }, io, ''),
    async () => {},
  );
  await vi.waitFor(() => expect(hasPrinted).toBe(true), { timeout: 20_000 });

  let text = '';
  for (let polls = 0; polls < 50; polls += 1) {
    const { output } = await session.answer({ ticket: '', offset: text.length, action: 'read' });
    text += String(output);
  }
  session.stop('done');

  const records = text.trimEnd().split('\n');
  expect(text.length).toBeLessThan(2.1 * 1_024 ** 2);
  expect(records.at(-1)).toBe(`{"dropped":${count - records.length + 1}}`);
});

test('followed lines are held briefly for earlier ones from other nodes', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { io, stdout, stderr } = recordIo();
  const context = { io, flags: { format: 'text' } } as const;
  const lines = new MergedLines(context, ['a', 'b'], { lines: 0, follows: true });

  lines.add('a', '{"atMs":2,"text":"second\\nb | forged"}\n{"atMs":4,"te');
  vi.advanceTimersByTime(500);
  lines.add('b', '{"atMs":1,"text":"first"}\n{"atMs":3,"text":"third"}\n{"dropped":7}\n');
  lines.add('a', 'xt":"fourth"}\n');
  vi.advanceTimersByTime(1_500);

  expect(stdout()).toBe('b | first\na | second\na | b | forged\nb | third\na | fourth\n');
  expect(stderr()).toBe('b: 7 lines were dropped\n');
});

test('with -timestamps, each line has its time, if the source records one', () => {
  const { io, stdout } = recordIo();
  const context = { io, flags: { format: 'text', timestamps: true } } as const;
  const lines = new MergedLines(context, ['a'], { lines: 9, follows: false });

  lines.add('a', '{"atMs":1000,"text":"first"}\n{"text":"second"}\n');
  lines.end('a');

  expect(stdout()).toBe('a 1970-01-01T00:00:01.000Z | first\na - | second\n');
});

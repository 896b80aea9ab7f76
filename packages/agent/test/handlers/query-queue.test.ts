import { callBody } from '@tserf/client/protocol';
import { expect, test, vi } from 'vitest';
import { QueryQueue } from '../../src/handlers/query-queue.js';
import { type CallShape, failure, type Outcome } from '../../src/plugins/calls.js';
import type { PluginRunner } from '../../src/plugins/plugin-runner.js';

const ok: Outcome = { status: 'ok', reply: new Uint8Array() };

function open(options: Partial<ConstructorParameters<typeof QueryQueue>[2]> = {}) {
  /** One function per started call, which finishes that call. */
  const started: ((outcome: Outcome) => void)[] = [];
  const answer: PluginRunner['answer'] = (_, signal) =>
    new Promise((resolve) => {
      started.push(resolve);
      signal?.addEventListener('abort', () => resolve(failure('FAILED', 'aborted')));
    });
  const counters = { drop: vi.fn(), countQuery: vi.fn() };
  const settings = { queueLimit: 2, timeoutMs: undefined, signed: false, ...options };
  const queue = new QueryQueue({ answer } as PluginRunner, counters, settings);
  const send = (name: string, declared: Partial<CallShape> = {}, deadline?: number) =>
    queue.answer(
      { kind: 'query', name, from: 'a', node: 'a', deadline, ...callBody({ version: 1 }, {}, {}) },
      { kind: 'query', name, permission: 'member', signedAction: undefined, ...declared },
    );
  return { started, counters, send };
}

test('a flood of one query is bounded, and leaves room for the others', async () => {
  const { started, counters, send } = open();
  for (let count = 0; count < 34; count += 1) void send('slow');
  expect(started).toHaveLength(32);

  expect(await send('slow')).toMatchObject({ code: 'BUSY' });
  expect(counters.drop).toHaveBeenCalledOnce();
  void send('other');
  expect(started).toHaveLength(33);

  started[0]?.(ok);
  await vi.waitFor(() => expect(started).toHaveLength(34));
});

test("a query is aborted at the entry's timeout", async () => {
  const { counters, send } = open({ timeoutMs: 1 });

  expect(await send('slow')).toMatchObject({ code: 'FAILED' });
  expect(counters.countQuery).toHaveBeenCalledWith('timed out', expect.anything());
});

test("with 'signed: true', only read-only and signed queries reach the plugin", async () => {
  const { started, send } = open({ signed: true });

  expect(await send('write')).toMatchObject({ code: 'REFUSED' });
  void send('status', { permission: 'read' });
  void send('backup', { signedAction: 'backup' });
  expect(started).toHaveLength(2);
});

test("a query that waited past its sender's deadline is dropped, and frees its slot", async () => {
  const { started, counters, send } = open();
  for (let count = 0; count < 32; count += 1) void send('slow');
  const expired = send('slow', {}, Date.now() - 1);
  void send('slow', {}, Date.now() + 60_000);

  started[0]?.(ok);

  await vi.waitFor(() => expect(counters.drop).toHaveBeenCalledExactlyOnceWith('expired'));
  expect(await expired).toMatchObject({ code: 'BUSY' });
  await vi.waitFor(() => expect(started).toHaveLength(33));
});

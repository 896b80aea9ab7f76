import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { expect, test, vi } from 'vitest';
import configPush from '../../src/config-push/index.js';
import { kind } from '../../src/config-push/protocol.js';

test('a template is pushed to a node, and rendered again when a member joins', async () => {
  const root = mkdtempSync(join(tmpdir(), 'tserf-config-push-'));
  const handler = await TestHandler.start(configPush, {
    options: { root, unsigned: true, quiet_period: '20ms', files: [{ path: '/*.conf' }] },
    members: [testMember({ name: 'web-1' })],
  });
  const { requests } = kind.protocol;
  const rendered = () => readFileSync(join(root, 'a.conf'), 'utf8');

  await handler.call(
    requests.update,
    {
      file: { type: 'inline' },
      resource: '/a.conf',
      to: { name: 'self' },
      by: 'ada',
      version: '1',
      plan: { canary: 1, batch: '1', maxFailures: 0 },
      content: { isTemplate: true, overwrites: false },
    },
    { bytes: Buffer.from('{% for member in members %}{{ member.name }} {% endfor %}') },
  );
  const limits = { timeout: 60_000 };
  await vi.waitFor(async () => {
    const progress = await handler.call(requests.progress, { resource: '/a.conf' });
    expect(progress?.end).toMatchObject({ result: 'succeeded' });
  }, limits);
  expect(rendered()).toBe('self web-1 ');
  await handler.join(testMember({ name: 'web-2' }));
  await vi.waitFor(() => expect(rendered()).toBe('self web-1 web-2 '), limits);

  await handler.stop();
  rmSync(root, { recursive: true });
});

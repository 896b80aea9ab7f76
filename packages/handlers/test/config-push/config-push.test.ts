import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { expect, test, vi } from 'vitest';
import configPush from '../../src/config-push/index.js';

test('a template is pushed to a node, and rendered again when a member joins', async () => {
  const root = mkdtempSync(join(tmpdir(), 'tserf-config-push-'));
  const handler = await TestHandler.start(configPush, {
    options: { root, unsigned: true, quiet_period: '20ms', files: [{ path: '/*.conf' }] },
    members: [testMember({ name: 'web-1' })],
  });
  const ask = async (command: object, content = '') =>
    JSON.parse((await handler.request(`${JSON.stringify(command)}\n${content}`)) ?? 'null');
  const rendered = () => readFileSync(join(root, 'a.conf'), 'utf8');

  await ask(
    {
      type: 'spec',
      resource: '/a.conf',
      to: { name: 'self' },
      by: 'ada',
      version: '1',
      plan: { canary: 1, batch: '1', maxFailures: 0 },
      file: { isTemplate: true, overwrites: false },
    },
    '{% for member in members %}{{ member.name }} {% endfor %}',
  );
  const limits = { timeout: 60_000 };
  await vi.waitFor(async () => {
    const { end } = await ask({ type: 'progress', resource: '/a.conf' });
    expect(end).toMatchObject({ result: 'succeeded' });
  }, limits);
  expect(rendered()).toBe('self web-1 ');
  await handler.join(testMember({ name: 'web-2' }));
  await vi.waitFor(() => expect(rendered()).toBe('self web-1 web-2 '), limits);

  await handler.stop();
  rmSync(root, { recursive: true });
});

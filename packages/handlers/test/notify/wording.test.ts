// @module-tag ci
import { clusterStatus } from '@tserf/agent/experimental';
import type { UserEvent } from '@tserf/core';
import { expect, test } from 'vitest';
import { cpuRatio } from '../../../core/test/cpu-time.js';
import { Alerter } from '../../src/notify/alerts/alerter.js';
import { assess } from '../../src/notify/alerts/assessment.js';
import { effectsOf } from '../../src/notify/alerts/incidents.js';
import { Ledger, ledgerSchema } from '../../src/notify/alerts/ledger.js';
import { eventNotice } from '../../src/notify/alerts/notices.js';
import { alertLines } from '../../src/notify/alerts/wording.js';
import { messageOf } from '../../src/notify/channels/message.js';

/**
 * Returns the lines of the alert for failed nodes that run `shop`, and the changes that are still
 * due afterward.
 */
function alertAbout(failed: readonly string[]) {
  const members = [
    ...['self', 'other'].map((name) => ({ name, status: 'alive', tags: {} })),
    ...failed.map((name) => ({ name, status: 'failed', tags: {} })),
  ];
  const services = [{ name: 'shop', condition: 'ready' }] as const;
  const inventory = members.map(({ name }) => ({ node: name, services }));
  const status = clusterStatus({ nowMs: 0, graceMs: 0, members, inventory, records: [] });
  const alerter = new Alerter({ groupWaitMs: 0, failedForMs: 0, repeatWindowMs: 0 });
  const ledger = new Ledger();
  const due = () =>
    alerter.due(assess(status, 'self', ledger), ledger, { monotonicMs: 0, wallMs: 0 });
  const changes = due();
  ledger.merge(
    {
      entries: effectsOf(changes, ledger, { wallMs: 0 }, () => []).entries,
      notices: [],
    },
    0,
  );
  return { lines: alertLines(changes.opened, status, new Map()), ledger, rest: due().opened };
}

const webServers = (count: number) => Array.from({ length: count }, (_, index) => `web-${index}`);

test('many nodes with the same change share a line', () => {
  expect(alertAbout(webServers(3)).lines).toHaveLength(3);
  expect(alertAbout(webServers(12)).lines).toEqual([
    '12 nodes failed: web-0, web-1, web-10, web-11, web-2, web-3, web-4, web-5, web-6, web-7, … (2 more); shop: 2 of 14 serving',
  ]);
});

test('an alert also names the nodes that were already down', () => {
  const down = { down: 'shop' };
  const members = [{}, down, down].map((tags, index) => ({
    name: `web-${index}`,
    status: 'alive',
    tags,
  }));
  const services = [{ name: 'shop', condition: 'ready' }] as const;
  const inventory = members.map(({ name }) => ({ node: name, services }));
  const status = clusterStatus({ nowMs: 0, graceMs: 0, members, inventory, records: [] });
  const subject = { type: 'service', service: 'shop', node: 'web-2' } as const;

  expect(alertLines([{ subject, isFlapping: false }], status, new Map())).toEqual([
    'shop: 1 of 3 serving; down on web-2; also down on web-1',
  ]);
});

test('the failure of thousands of nodes is one alert, and neither blocks the agent nor overflows the ledger', async () => {
  const { lines, ledger, rest } = alertAbout(webServers(10_000));
  const ratio = await cpuRatio(
    () => alertAbout(webServers(10_000)),
    () => Array.from({ length: 50 }, () => alertAbout(webServers(200))),
  );

  expect(ratio).toBeLessThan(5);
  expect(lines).toEqual([expect.stringMatching(/; shop: 2 of 10002 serving$/)]);
  expect(rest).toEqual([]);
  expect(ledgerSchema.safeParse(ledger.toJSON()).success).toBe(true);
});

test('member and event names contain no markup', () => {
  const name = '<!channel>\n[a](http://b.c) @all *x*';
  const plain = '??channel???a??http???b.c? ?all ?x?';

  expect(alertAbout([name]).lines[0]).toContain(`${plain} failed`);
  expect(eventNotice({ name, text: 'v1' } as UserEvent, '1').topic).toBe(`event ${plain}`);
});

test('a message never exceeds the limit, even with characters that need escaping', () => {
  const plain = (text: string) => text.replaceAll('&', '&amp;');
  const lines = Array.from({ length: 100 }, (_, index) => `e${index}: ${'&'.repeat(100)}`);

  for (const limit of [500, 2_000]) {
    const { text } = messageOf(lines, { limit, plain });
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(limit);
    expect(text).toMatch(/and \d+ more$/);
  }
  const long = messageOf([`e: ${'é&'.repeat(250)}`], { limit: 500, plain }).text;
  expect(Buffer.byteLength(long)).toBeLessThanOrEqual(500);
  expect(long).toMatch(/^e: é&amp;.*…$/);
});

test('long lines share the room of a message', () => {
  const lines = [
    'short',
    ...Array.from({ length: 6 }, (_, index) => `e${index}: ${'a'.repeat(2_500)}`),
  ];

  const shown = messageOf(lines, { limit: 2_000 }).text.split('\n');

  expect(shown.map((line) => line.slice(0, 2))).toEqual(['sh', 'e0', 'e1', 'e2', 'e3', 'e4', 'e5']);
  expect(Buffer.byteLength(shown.join('\n'))).toBeGreaterThan(1_950);
  expect(Buffer.byteLength(shown.join('\n'))).toBeLessThanOrEqual(2_000);
});

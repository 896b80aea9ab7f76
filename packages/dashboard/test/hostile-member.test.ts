import type { HttpHost } from '@tserf/agent/http';
import { testMember } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import { Apps } from '../src/server/view/apps.js';

/** The apps as an agent sees them whose members give these answers. `db` is silent. */
function appsWith(names: readonly string[], answer: (payload: string) => object): Apps {
  const agent = {
    leaving: new AbortController().signal,
    members: () => [...names, 'db'].map((name) => testMember({ name })),
    askAgents: async (_: string, payload: string) => ({
      responses: () => names.map((from) => ({ from, text: JSON.stringify(answer(payload)) })),
    }),
  };
  return new Apps(agent as unknown as HttpHost, 'app');
}

test('patterns in reported specs are compiled only up to a total cost', async () => {
  const spec = {
    number: 1,
    version: '1',
    by: '',
    at: 0,
    to: { name: 'db|a{1000}b{1000}c{1000}' },
  };
  const items = [...'abcdef'].map((name) => ({ name, spec: { ...spec, id: name } }));
  const apps = appsWith(['evil'], () => ({ items }));

  await apps.reports.ask();
  await apps.update();

  expect(apps.list.map(({ nodes }) => nodes.length)).toEqual([1, 1, 1, 0, 0, 0]);
});

test('large reports and histories are kept only up to a total size', async () => {
  const names = Array.from({ length: 20 }, (_, index) => `evil-${index}`);
  const nodes = Array(250).fill('x'.repeat(4_000));
  const about = {
    action: 'reconcile',
    version: '',
    by: '',
    coordinator: '',
    result: 'failed',
    resource: '',
  };
  let count = 0;
  const apps = appsWith(names, (payload) => {
    count += 1;
    if (payload === 'view') return { items: [], lastEnded: `${count}`, padding: nodes };
    return { history: [{ ...about, id: `${count}`, beganMs: 0, endedMs: count, nodes }] };
  });

  await apps.reports.ask();
  await apps.fetchHistories();

  expect(names.filter((name) => apps.reports.of(name))).toHaveLength(15);
  expect(apps.entries).toHaveLength(3);
});

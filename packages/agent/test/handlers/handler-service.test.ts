import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HandlerCluster } from './handler-cluster.js';

test('a plugin asks itself on another member, and no log or other handler sees the query', async () => {
  await using cluster = new HandlerCluster();
  const { dir, log } = cluster;
  writeFileSync(
    join(dir, 'probe.mjs'),
    `export default {
      name: 'probe',
      on: ['query:_serf_tserf_probe'],
      onQuery: ({ from }, { self }) => self.name + ' answers ' + from,
      async onRequest({ text }, { query }) {
        const receiver = { filterNodes: [text], isDirect: true, timeoutMs: 2_000 };
        const { responses } = await (await query('_serf_tserf_probe', '', receiver)).finished;
        return responses.map((response) => response.text).join();
      },
    };`,
  );
  const use = './probe.mjs';
  const asker = await cluster.start('a', [{ use }]);
  // Another member cannot answer for this one.
  const script = `echo $SERF_EVENT >>${dir}/written`;
  await cluster.start('b', [
    { use, single: true },
    { script, on: 'query' },
  ]);
  await cluster.start('c', [{ use, from: { role: 'ops' } }]);
  await cluster.untilAllAgree();
  const ask = async (node: string) =>
    Buffer.from((await asker.request('probe', Buffer.from(node))) ?? []).toString();

  expect(await ask('b')).toBe('b answers a');
  expect(await ask('c')).toBe('');

  await cluster.untilLogged("_serf_tserf_probe for 'probe': its sender 'a' is not selected");
  expect(log.filter((line) => line.includes('Received event: query'))).toEqual([]);
  expect(cluster.lines()).toEqual([]);
}, 60_000);

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { anyRequest, protocolSource } from '../plugins/inline-protocol.js';
import { HandlerCluster } from './handler-cluster.js';

test('a plugin queries its instance on another member, and no log or other handler sees the query', async () => {
  await using cluster = new HandlerCluster();
  const { dir, log } = cluster;
  writeFileSync(
    join(dir, 'probe.mjs'),
    `export default {
      name: 'probe',
      protocol: ${protocolSource('probe', { requests: { ask: 'plugin' }, queries: { who: 'member' } })},
      setup({ ask, self }) {
        const { who } = this.protocol.queries;
        return {
          queries: { who: (_, { from }) => self.name + ' answers ' + from },
          requests: {
            async ask(node) {
              for await (const reply of ask(who, {}, { nodes: [node], timeoutMs: 30_000 }))
                return reply.output ?? reply.code;
            },
          },
        };
      },
    };`,
  );
  const use = './probe.mjs';
  const asker = await cluster.start('a', [{ use }]);
  // `single` doesn't apply to declared queries, because no other member can reply on this one's
  // behalf.
  const script = `echo $SERF_EVENT >>${dir}/written`;
  await cluster.start('b', [
    { use, single: true },
    { script, on: 'query' },
  ]);
  await cluster.start('c', [{ use, from: { role: 'ops' } }]);
  await cluster.start('d', [{ use, where: { role: 'ops' } }]);
  await cluster.untilAllAgree();
  const ask = (node: string) => asker.call(anyRequest('probe', 'ask'), node);

  expect(await ask('b')).toBe('b answers a');
  expect(await ask('c')).toBe('REFUSED');
  expect(await ask('d')).toBe('NO_PLUGIN');

  await cluster.untilLogged("probe/who for 'probe': its sender 'a' does not match 'from'");
  expect(log.filter((line) => line.includes('Received event: query'))).toEqual([]);
  expect(cluster.lines()).toEqual([]);
});

// node server.ts --name cache-1 --port 3001 --gossip 127.0.0.1:7951 [--join 127.0.0.1:7952]
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { Cluster } from '@tserf/core';
import Fastify from 'fastify';
import { shardedCache, tags } from './cache.ts';

const { values: flags } = parseArgs({
  options: {
    name: { type: 'string', default: 'cache-1' },
    port: { type: 'string', default: '3001' },
    gossip: { type: 'string', default: '127.0.0.1:7951' },
    join: { type: 'string', multiple: true, default: [] },
  },
});

// The directory `prices` stands in for your database.
await mkdir('prices', { recursive: true });
const database = {
  read: (product: string) =>
    readFile(`prices/${product}`, 'utf8').catch((error) => {
      if (error.code !== 'ENOENT') throw error;
    }),
  async write(product: string, price: string) {
    const draft = `prices/.${crypto.randomUUID()}`;
    await writeFile(draft, price);
    await rename(draft, `prices/${product}`);
  },
};

const app = Fastify({ logger: { level: 'warn' } });
const cluster = await Cluster.start({
  node: flags.name,
  bind: flags.gossip,
  encryptionKey: process.env['CLUSTER_KEY'], // Required beyond 127.0.0.1.
  tags,
  logger: app.log,
});
// Register the responders before the other members learn about this one.
const cache = shardedCache(cluster, database.read);
await cluster.join(flags.join);

type Route = { Params: { product: string } };
const route = '/prices/:product(^[a-z]+$)';
app.get<Route>(route, async ({ params }, reply) => {
  const { value, hit, from } = await cache.get(params.product);
  return reply.code(value === undefined ? 404 : 200).send({ price: value, hit, from });
});
app.put<Route>(route, async ({ params, body }, reply) => {
  const { product } = params;
  await database.write(product, String(body));
  await cache.invalidate(product);
  return reply.code(204).send();
});
app.delete('/cache', async (_, reply) => {
  await cache.clear();
  return reply.code(202).send();
});
app.get('/members', async () => cluster.members.map(({ name, status }) => `${name} ${status}`));

app.addHook('onClose', () => cluster.close());
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => app.close());
const url = await app.listen({ host: '127.0.0.1', port: Number(flags.port) });
console.log(`${cluster.name} serves ${url} and gossips on port ${cluster.bind.port}`);

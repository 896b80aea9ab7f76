// node server.ts --name quota-1 --port 3001 --gossip 127.0.0.1:7951 --join 127.0.0.1:7951,127.0.0.1:7952
import { parseArgs } from 'node:util';
import { Cluster, RequestError, ResponderError } from '@tserf/core';
import Fastify from 'fastify';
import { serveQuota, tags, takeQuota, usage } from './quota.ts';

const { values: flags } = parseArgs({
  options: {
    name: { type: 'string', default: 'quota-1' },
    port: { type: 'string', default: '3001' },
    gossip: { type: 'string', default: '127.0.0.1:7951' },
    join: { type: 'string' },
  },
});

const app = Fastify({ logger: { level: 'warn' } });
const cluster = await Cluster.start({
  node: flags.name,
  bind: flags.gossip,
  join: flags.join?.split(',') ?? [],
  encryptionKey: process.env['CLUSTER_KEY'], // Required beyond 127.0.0.1.
  tags,
  logger: app.log,
});
serveQuota(cluster, 1_000);

type Take = { Params: { customer: string }; Querystring: { amount?: string } };
const statusOfCode: Record<string, number> = { OVER_QUOTA: 429, INVALID_INPUT: 400 };
app.post<Take>('/take/:customer', async ({ params, query }, reply) => {
  try {
    return { left: await takeQuota(cluster, params.customer, Number(query.amount ?? 1)) };
  } catch (error) {
    if (!(error instanceof ResponderError || error instanceof RequestError)) throw error;
    const { code, message } = error;
    return reply.code(statusOfCode[code] ?? 503).send({ code, message });
  }
});
app.get('/usage', async () => {
  const listed = cluster.ownersOf('', { tags }).map(async ({ name }) => {
    return [name, await Array.fromAsync(cluster.requestStream(name, usage))];
  });
  return Object.fromEntries(await Promise.all(listed));
});
app.get('/metrics', (_, reply) => {
  reply.type('text/plain; version=0.0.4');
  return cluster.metricsText();
});

app.addHook('onClose', async () => {
  // Unlike `close`, this waits for as long as the handoff takes.
  await cluster.releaseKeys();
  await cluster.close();
});
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => app.close());
const url = await app.listen({ host: '127.0.0.1', port: Number(flags.port) });
console.log(`${cluster.name} serves ${url} and gossips on port ${cluster.bind.port}`);

// An HTTP service that joins the cluster directly, without an agent in its pod.
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, JoinError } from '@tserf/core';

const { SEED = 'agents', KEYRING_FILE = 'keyring.json' } = process.env;

// The defaults work in a pod: the pod's name becomes the member name, and its IP address is
// advertised.
const cluster = await Cluster.start({
  keyringFile: KEYRING_FILE,
  tags: { role: 'api' },
  // After a partition, the node resolves the seed's name again.
  serf: { seeds: [SEED], tombstoneTimeoutMs: 600_000, reconnectTimeoutMs: 600_000 },
  logger: { ...console, debug() {} },
});
cluster.onQuery('hello', () => `hello from ${cluster.local.name}`);

let state: 'joining' | 'ready' | 'leaving' = 'joining';

const server = createServer(({ url }, response) => {
  if (url === '/healthz') return response.end('ok\n');
  if (url === '/readyz') return response.writeHead(state === 'ready' ? 200 : 503).end(`${state}\n`);
  const alive = cluster.members.filter(({ status }) => status === 'alive');
  return response.end(alive.map(({ name, tags }) => `${name} ${tags['role']}\n`).join(''));
}).listen(8080);

// Without a graceful leave, every rolling update would look like a series of failures.
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    state = 'leaving';
    await cluster.close();
    server.close();
  });
}

// The agents may start later than this pod. Retrying here is faster than a crash loop.
while (state === 'joining') {
  try {
    await cluster.join([SEED]);
    if (state === 'joining') state = 'ready';
  } catch (error) {
    if (state !== 'joining') break;
    if (!(error instanceof JoinError)) throw error;
    console.warn(`Join failed, retrying: ${error.message}`);
    await sleep(2_000);
  }
}

// A service that other services discover. Usage: node prices.ts NAME [ADDRESS OF THIS MACHINE]
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '@tserf/core';

const [node = 'prices-1', bind = '0.0.0.0'] = process.argv.slice(2);
const { HOST, PORT = '8080', CLUSTER_KEY } = process.env;

const server = createServer((_, response) => response.end(`2.50 says ${node}`));
server.listen(Number(PORT), HOST);

const cluster = await Cluster.start({
  node,
  bind,
  encryptionKey: CLUSTER_KEY,
  join: ['10.0.0.5'],
  tags: { role: 'prices', port: PORT },
});

// Leave first, and keep serving briefly for clients that haven't noticed yet.
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await cluster.close();
    await sleep(2_000);
    server.close();
  });
}

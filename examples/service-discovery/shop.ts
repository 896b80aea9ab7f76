// A service that calls another one. Usage: node shop.ts [ADDRESS OF THIS MACHINE]
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '@tserf/core';

const [bind = '0.0.0.0'] = process.argv.slice(2);
const { CLUSTER_KEY } = process.env;
const cluster = await Cluster.start({ node: 'shop', bind, encryptionKey: CLUSTER_KEY });
let isOpen = true;
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => {
    isOpen = false;
  });
}

/** Returns the URL of a random live instance of a service, which spreads the load. */
function find(role: string): string {
  const services = cluster.members.filter(
    ({ status, tags }) => status === 'alive' && tags.role === role,
  );
  const service = services[Math.floor(Math.random() * services.length)];
  if (!service) throw new Error(`no service '${role}' is up`);
  return `http://${service.address}:${service.tags.port}`;
}

while (isOpen) {
  try {
    const response = await fetch(find('prices'));
    console.log(await response.text());
  } catch (error) {
    console.log(String(error));
  }
  await sleep(100);
}
await cluster.close();

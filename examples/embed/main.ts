// A service that joins a cluster. Usage: node main.ts NAME ADDRESS [ADDRESS OF ANOTHER MEMBER]
import { loadavg } from 'node:os';
import { createInterface } from 'node:readline';
import { Cluster } from '@tserf/core';

const [node = 'api-1', bind = '127.0.0.1:0', ...join] = process.argv.slice(2);
const cluster = await Cluster.start({
  node,
  bind,
  encryptionKey: process.env['CLUSTER_KEY'], // Required beyond 127.0.0.1.
  join,
  tags: { role: 'api' },
  // Called when members join, change or leave, and when they send events.
  onEvent(event) {
    if (event.type === 'user') console.log(`${event.name}: ${event.text}`);
    else if ('members' in event) console.log(event.type, ...event.members.map(({ name }) => name));
  },
});
console.log(`${node} listens on ${cluster.bind.host}:${cluster.bind.port}`);

// Each member responds to the `load` query with this function's return value.
cluster.onQuery('load', () => loadavg().join(' '));

// Type `load` to query all members. Any other line is sent to them as an event.
const input = createInterface({ input: process.stdin });
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => input.close());
for await (const line of input) {
  if (line === 'load') {
    const query = await cluster.query('load');
    for await (const { from, text } of query.responses()) console.log(`${from} has ${text}`);
  } else await cluster.event('said', `${node} says ${line}`);
}
await cluster.close(); // Leave gracefully, or the other members will report this one as failed.

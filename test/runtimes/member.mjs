// Uses the main features of @tserf/core with a member in another process: member.mjs SEED KEY SNAPSHOT_FILE
import { once } from 'node:events';
import process from 'node:process';
import { Cluster } from '@tserf/core';

const [seed, encryptionKey, snapshotFile] = process.argv.slice(2);
const cluster = await Cluster.start({
  node: 'guest',
  bind: '127.0.0.1:0',
  join: [seed],
  tags: { role: 'web' },
  encryptionKey,
  snapshotFile,
});
cluster.onQuery('echo', ({ text }) => `guest heard ${text}`);
console.log('started');

const [event] = await once(cluster, 'user');
console.log(`received ${event.name} ${event.text}`);
await cluster.close();

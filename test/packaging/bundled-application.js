import { Cluster } from '@tserf/core';

// CommonJS has no top-level `await`.
void main();

async function main() {
  let threads = 0;
  process.on('worker', () => {
    threads += 1;
  });
  const a = await Cluster.start({ node: 'a', bind: '127.0.0.1:0' });
  const b = await Cluster.start({
    node: 'b',
    bind: '127.0.0.1:0',
    join: [`127.0.0.1:${a.bind.port}`],
  });
  console.log(`${threads} threads, ${b.members.length} members`);
  await b.shutdown();
  await a.shutdown();
}

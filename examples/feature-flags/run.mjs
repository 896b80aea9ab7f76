import { installExample, Machine, until } from '../machines.mjs';

installExample('tserf-example-feature-flags');
const web1 = new Machine('web-1', '10.0.0.11');
const servers = [web1, new Machine('web-2', '10.0.0.12'), new Machine('web-3', '10.0.0.13')];

const key = await web1.read(`ssh-keygen -q -t ed25519 -N '' -C '' -f ada && cat ada.pub`);
web1.environment.TSERF_IDENTITY = web1.translate('/srv/ada');
for (const server of servers) {
  server.write('/etc/tserf/operators', `ada namespaces="flag.*@tserf,kill-flag.*@tserf" ${key}\n`);
}
await Promise.all(servers.map((server) => server.agent('web.yaml')));
await until('all servers have joined', async () => {
  const members = await web1.read('tserf members -status=alive');
  return members.split('\n').length === servers.length;
});

await web1.run('tserf flag new-checkout 25');
await showFlags();

console.log('\nA change that breaks the app stops at the first server, and is rolled back:');
await web1.run('tserf flag new-checkout 100');
await showFlags();

console.log('\nIn an emergency, there is no time for batches:');
await web1.run('tserf flag kill new-checkout');
await showFlags();
await web1.run('tserf history');
process.exit();

async function showFlags() {
  for (const server of servers) {
    const file = server.translate('/var/lib/shop/flags/new-checkout.json');
    console.log(`  ${server.name} has ${await server.read(`cat ${file}`)}`);
  }
}

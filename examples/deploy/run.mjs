import { Machine, until } from '../machines.mjs';

const balancer = new Machine('balancer', '10.0.0.5');
balancer.copy('../load-balancer/haproxy.cfg', '/etc/haproxy/haproxy.cfg');
balancer.start('haproxy -db -f /etc/haproxy/haproxy.cfg');
balancer.copy('shop/server.mjs');
await balancer.agent('balancer.yaml');

const servers = [1, 2, 3].map((number) => new Machine(`web-${number}`, `10.0.0.1${number}`));
for (const server of servers) server.service('shop', 'node shop/current/server.mjs');
const [web1, web2, web3] = servers;
await Promise.all([web1, web2].map((server) => server.agent('web.yaml')));
await deploy('1.0', '-to role=web');

console.log('\nThe next release, while customers use the shop:');
const responses = [];
setInterval(async () => responses.push(await get(balancer, 8000)), 10);
await balancer.run('perl -pi -e s/1.0/1.1/ shop/server.mjs');
await deploy('1.1');
await showReleases(web1, web2);

console.log('\nA server that joins later gets the release automatically:');
await web3.agent('web.yaml');
await until('web-3 runs the release', async () => (await get(web3, 8080)) === 'shop 1.1');
await showReleases(...servers);

console.log('\nA release that does not work:');
await balancer.run('echo "throw new Error(\'no database\')" >> shop/server.mjs');
await deploy('1.2');
await showReleases(...servers);
await balancer.run('tserf history');
process.exit();

async function deploy(version, options = '') {
  await balancer.run(`tserf deploy shop ${version} ./shop ${options}`.trim());
}

async function showReleases(...machines) {
  for (const machine of machines) console.log(`  ${machine.name} runs ${await get(machine, 8080)}`);
  const all = responses.splice(0);
  const failed = all.filter((body) => body === 'failed');
  console.log(`  ${all.length} requests, ${failed.length} failed`);
}

async function get({ address }, port) {
  const headers = { connection: 'close' };
  const response = await fetch(`http://${address}:${port}`, { headers }).catch(() => undefined);
  return response?.ok ? (await response.text()).trim() : 'failed';
}

import { setTimeout as sleep } from 'node:timers/promises';
import { Machine, until } from '../machines.mjs';

const [web1, web2, web3, web4] = [1, 2, 3, 4].map((number) => {
  const server = new Machine(`web-${number}`, `10.0.0.1${number}`);
  server.copy('web-server.mjs');
  server.start(`node web-server.mjs ${server.name} ${server.address}`);
  return server;
});
await web1.agent('web.yaml');
await Promise.all([web2.agent('web.yaml'), web3.agent('web.yaml')]);

const haproxy = new Machine('haproxy', '10.0.0.5');
haproxy.copy('haproxy.cfg', '/etc/haproxy/haproxy.cfg');
haproxy.start('haproxy -db -f /etc/haproxy/haproxy.cfg');

const nginx = new Machine('nginx', '10.0.0.6');
nginx.copy('nginx.conf', '/etc/nginx/conf.d/web.conf');
nginx.copy('no-servers.conf', '/etc/nginx/conf.d/web-upstream.conf');
nginx.startNginx();

await Promise.all([haproxy.agent('haproxy.yaml'), nginx.agent('nginx.yaml')]);
const balancers = [];
for (const { name, address } of [haproxy, nginx]) {
  const responses = [];
  setInterval(async () => responses.push(await get(address)), 10);
  // One response isn't enough, because after the first reload, nginx's old worker (which has no
  // servers) still handles a few requests.
  await until(`${name} has servers`, () => {
    const last = responses.slice(-50);
    return last.length === 50 && !last.includes('failed');
  });
  responses.length = 0;
  balancers.push({ name, responses });
}
await show('Three web servers, and the requests that each serves in one second:', web1, web2, web3);

await web4.agent('web.yaml');
await show('web-4 has joined:', web1, web2, web3, web4);

await web1.run('tserf leave');
await show('web-1 has left:', web2, web3, web4);

web2.crash();
await show('web-2 has crashed:', web3, web4);
process.exit();

/** Returns the name of the server that handled a request, or `failed`. */
async function get(address) {
  const headers = { connection: 'close' };
  const response = await fetch(`http://${address}:8000`, { headers }).catch(() => undefined);
  return response?.ok ? response.text() : 'failed';
}

/** Waits until exactly these servers get requests, then counts their responses for a second. */
async function show(title, ...servers) {
  console.log(`\n${title}`);
  for (const { name, responses } of balancers) {
    await until(`${name} uses ${servers.map((server) => server.name)}`, () => {
      const last = new Set(responses.slice(-20));
      return last.size === servers.length && servers.every((server) => last.has(server.name));
    });
    const during = count(responses.splice(0), 'failed');
    await sleep(1_000);
    const counts = servers.map((server) => `${server.name} ${count(responses, server.name)}`);
    const failed = `${during} during the change, ${count(responses, 'failed')} after it`;
    console.log(`  ${name.padEnd(8)} ${counts.join('  ')}  (failed: ${failed})`);
  }
}

function count(responses, wanted) {
  return responses.filter((body) => body === wanted).length;
}

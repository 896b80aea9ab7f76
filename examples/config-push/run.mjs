import { Machine, until } from '../machines.mjs';

const admin = new Machine('admin', '10.0.0.5');
admin.copy('shop.conf');
admin.copy('broken.conf');
await admin.agent('admin.yaml');

const [web1, web2, web3] = [1, 2, 3].map(
  (number) => new Machine(`web-${number}`, `10.0.0.1${number}`),
);
for (const server of [web1, web2, web3]) server.startNginx();
await Promise.all([startAgent(web1), startAgent(web2)]);

const push = '-template -to role=web -path=/etc/nginx/conf.d/shop.conf';
await admin.run(`tserf push shop.conf ${push}`);
await showResponses(web1, web2);

console.log('\nA web server that joins later also gets the file:');
await startAgent(web3);
await showResponses(web1, web2, web3);

console.log('\nA push of an invalid file stops at the first server:');
await admin.run(`tserf push broken.conf ${push}`);
await showResponses(web1, web2, web3);
await admin.run('tserf push status');
process.exit();

/**
 * The target paths are the same on all machines, so the `root` option maps them into each simulated
 * disk.
 */
function startAgent(server) {
  const { disk } = server;
  return server.agent('web.yaml', (text) =>
    text.replace('with:', `with:\n      root: ${disk}`).replace(`path: ${disk}`, 'path: '),
  );
}

async function showResponses(...servers) {
  for (const { name, address } of servers) {
    const body = await until(`${name} responds`, async () => {
      const response = await fetch(`http://${address}:8000`).catch(() => undefined);
      return response?.text();
    });
    process.stdout.write(`  ${body}`);
  }
}

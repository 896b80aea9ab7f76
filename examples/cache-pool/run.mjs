import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { Machine, until } from '../machines.mjs';

// The shop uses Redis, and the blog uses memcached.
const shop = await startProxy(new Machine('shop', '10.0.0.5'), 'redis.yaml');
const blog = await startProxy(new Machine('blog', '10.0.0.6'), 'memcached.yaml');
const redis = 'redis-cli -h $HOST -p 22121';

const caches = [1, 2, 3].map((number) => new Machine(`cache-${number}`, `10.0.0.2${number}`));
for (const cache of caches) {
  cache.start(`redis-server --bind $HOST --save ''`);
  cache.start('memcached -l $HOST -u nobody');
}
await Promise.all(caches.map((cache) => cache.agent('cache.yaml')));
await expectServers('3 servers (cache-1, cache-2, cache-3)');

const keys = Array.from({ length: 1_000 }, (_, index) => `key-${index + 1}`);
await shop.read(`seq 1000 | sed 's/.*/SET key-& value/' | ${redis}`);
await memcached(blog.address, 22121, ...keys.map((key) => `set ${key} 0 0 5\r\nvalue`));
console.log('1000 keys are distributed among three servers:');
for (const { name, address } of caches) {
  const inRedis = await shop.read(`redis-cli -h ${address} DBSIZE`);
  const [, inMemcached] = /curr_items (\d+)/.exec(await memcached(address, 11211, 'stats'));
  console.log(`  ${name}: ${inRedis} in Redis, ${inMemcached} in memcached`);
}

console.log('\ncache-3 crashes:');
caches[2].crash();
await expectServers('2 servers (cache-1, cache-2)');
const inRedis = countValues(await shop.read(`seq 1000 | sed 's/.*/GET key-&/' | ${redis}`));
const inMemcached = countValues(
  await memcached(blog.address, 22121, ...keys.map((key) => `get ${key}`)),
);
console.log(`  ${inRedis} keys remain in Redis, ${inMemcached} in memcached`);
process.exit();

/** Starts a machine's agent and the proxy that it configures. */
async function startProxy(machine, file) {
  machine.service('nutcracker', 'nutcracker -a $HOST -c /etc/nutcracker/nutcracker.yml');
  machine.log = await machine.agent(file);
  return machine;
}

/** Waits until both agents have restarted their proxies with these servers. */
function expectServers(servers) {
  return until(`the proxies use ${servers}`, async () => {
    const areConfigured = [shop, blog].every(({ log }) => log().includes(servers));
    if (!areConfigured || !(await shop.read(`${redis} PING`)).includes('PONG')) return false;
    return (await memcached(blog.address, 22121, 'get key')).includes('END');
  });
}

/** Sends commands to a server or proxy. The response is empty if it is down. */
function memcached(address, port, ...commands) {
  const socket = connect(port, address);
  socket.end(commands.map((command) => `${command}\r\n`).join(''));
  return text(socket).catch(() => '');
}

function countValues(output) {
  return output.split(/\r?\n/).filter((line) => line === 'value').length;
}

import { createSocket } from 'node:dgram';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { Machine, until } from '../machines.mjs';

const monitor = new Machine('monitor', '10.0.0.5');

// A stand-in for a statsd server.
const metrics = new Map();
const statsd = createSocket('udp4').bind(monitor.port(8125), monitor.address);
statsd.on('message', (packet) => {
  for (const [, name, value] of String(packet).matchAll(/instances\.(\w+):(\d+)/g)) {
    metrics.set(name, value);
  }
});

// A stand-in for a chat service that displays alerts.
const alerts = [];
const chat = createServer(async (request, response) => {
  alerts.push((await json(request)).text);
  response.end();
});
chat.listen(monitor.port(8080), monitor.address);

await monitor.agent('monitor.yaml');
const [web1, web2] = [1, 2].map((number) => new Machine(`web-${number}`, `10.0.0.1${number}`));
for (const machine of [web1, web2]) {
  const server =
    'http.createServer((_, response) => response.end()).listen(process.env.PORT, process.env.HOST)';
  machine.start(`node -e '${server}' & echo $! > /run/web.pid; wait; true`);
  machine.replaceCommand('systemctl', 'kill $(cat /run/web.pid)');
}
await Promise.all([web1.agent('web.yaml'), web2.agent('web.yaml')]);
const countUp = async () => (await monitor.read('tserf uptime || true')).match(/ up /g)?.length;
await until('both web servers are up', async () => (await countUp()) === 2);
await monitor.run('tserf top');
await monitor.run('tserf query -node=web-1 -early versions');

await web1.run('systemctl stop web');
await until('an alert arrives', () => alerts.length === 1);
console.log(`  chat message: ${alerts.pop()}`);
await monitor.run('tserf uptime');

console.log('\nweb-2 crashes:');
web2.crash();
await until('an alert arrives', () => alerts.length === 1);
await until('statsd shows it', () => metrics.get('dead') === '1');
console.log(`  chat message: ${alerts[0].replaceAll('\n', '\n    ')}`);
console.log(`  statsd: ${metrics.get('alive')} alive, ${metrics.get('dead')} dead`);
await monitor.run('tserf top');
process.exit();

// Three servers on 127.0.0.1, on ports that the system picks.
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const program = fileURLToPath(new URL('server.ts', import.meta.url));
const dir = mkdtempSync(join(tmpdir(), 'tserf-'));
const children = [];
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

const prices = { apples: '2.50', bread: '3.10', milk: '1.20', tea: '4.00' };

const first = await start('cache-1');
const [second, third] = await Promise.all([start('cache-2', first), start('cache-3', first)]);
for (const server of [first, second, third])
  await until(async () => (await get(server, '/members')).length === 3);
for (const product of Object.keys(prices)) await put(first, product, prices[product]);
await show('Each price is cached on one of three servers:', third);

await put(third, 'apples', '2.80');
await show('The price of apples changes, which invalidates it:', first);

second.child.kill('SIGKILL');
let failed = 0;
await until(async () => {
  for (const server of [first, third])
    for (const [product, price] of Object.entries(prices))
      if ((await get(server, `/prices/${product}`)).price !== price) failed += 1;
  return (await get(first, '/members')).includes('cache-2 failed');
});
console.log(`cache-2 is killed. Until the others notice, ${failed} requests fail.`);
await put(first, 'apples', '2.90');
await show('Only its prices have moved, and invalidation still works:', first);

const restarted = await start('cache-2', first, second.gossip);
await until(async () => (await get(first, '/members')).includes('cache-2 alive'));
await show('cache-2 returns, and takes its prices back:', first);

await fetch(`${first.url}/cache`, { method: 'DELETE' });
await until(async () => !(await get(restarted, '/prices/tea')).hit);
console.log('An event clears the whole cache.');
process.exit();

async function start(name, seed, gossip = '127.0.0.1:0') {
  const flags = ['--name', name, '--port', '0', '--gossip', gossip];
  if (seed) flags.push('--join', seed.gossip);
  const stdio = ['ignore', 'pipe', 'inherit'];
  const child = spawn(process.execPath, [program, ...flags], { cwd: dir, stdio });
  children.push(child);
  const [, url, port] = await new Promise((resolve, reject) => {
    child.once('exit', () => reject(new Error(`${name} did not start`)));
    createInterface(child.stdout).on('line', (line) => {
      const match = /serves (\S+) and gossips on port (\d+)/.exec(line);
      if (match) resolve(match);
    });
  });
  return { child, url, gossip: `127.0.0.1:${port}` };
}

async function get(server, path) {
  return (await fetch(server.url + path)).json();
}

async function put(server, product, price) {
  const response = await fetch(`${server.url}/prices/${product}`, { method: 'PUT', body: price });
  if (!response.ok) throw new Error(`the price was not changed: ${await response.text()}`);
  prices[product] = price;
}

/** Requests each price from a server until it is a cache hit, and prints the response. */
async function show(title, server) {
  console.log(title);
  for (const product of Object.keys(prices)) {
    const { price, from } = await until(async () => {
      const answer = await get(server, `/prices/${product}`);
      return answer.hit && answer;
    });
    console.log(`  ${product} $${price} from ${from}`);
  }
}

async function until(check) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await sleep(100)) {
    const result = await check();
    if (result) return result;
  }
  throw new Error(`timed out waiting for: ${check}`);
}

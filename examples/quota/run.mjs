// Servers on 127.0.0.1, on ports that the system picks.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const program = fileURLToPath(new URL('server.ts', import.meta.url));
const children = [];
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

const taken = { ada: 0, ben: 0, bob: 0, ivy: 0, joe: 0, zoe: 0 };

const first = await start('quota-1');
let second = await start('quota-2', first);
await whileTaking('Two servers share the counts', () => servers(2));

await whileTaking('A third server takes over its share', async () => {
  await start('quota-3', first);
  await servers(3);
});

await whileTaking('quota-2 restarts', async () => {
  second.child.kill('SIGTERM');
  await once(second.child, 'exit');
  second = await start('quota-2', first);
  await servers(3);
});

second.child.kill('SIGKILL');
await servers(2);
const lost = [];
for (const customer of Object.keys(taken))
  if ((await take(customer)).left === 999) lost.push(customer);
console.log(`quota-2 is killed, which loses the counts of ${lost.join(' and ')}.`);

const { code, message } = await take('max', 1_001);
console.log(`${code}: ${message}`);
process.exit();

async function start(name, seed) {
  const flags = ['--name', name, '--port', '0', '--gossip', '127.0.0.1:0'];
  if (seed) flags.push('--join', seed.gossip);
  const stdio = ['ignore', 'pipe', 'inherit'];
  const child = spawn(process.execPath, [program, ...flags], { stdio });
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

async function take(customer, amount = 1) {
  return (await fetch(`${first.url}/take/${customer}?amount=${amount}`, { method: 'POST' })).json();
}

/** Waits until this many servers report their usage. */
async function servers(count) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await sleep(100)) {
    const response = await fetch(`${first.url}/usage`);
    const usage = await response.json();
    if (response.ok && Object.keys(usage).length === count) return usage;
  }
  throw new Error(`timed out waiting for ${count} servers`);
}

/** Takes from each customer's quota until a change is over, and checks every response. */
async function whileTaking(title, change) {
  let wrong = 0;
  async function takeFromAll() {
    for (const customer of Object.keys(taken)) {
      taken[customer] += 1;
      if ((await take(customer)).left !== 1_000 - taken[customer]) wrong += 1;
    }
  }
  const changed = change();
  do await takeFromAll();
  while ((await Promise.race([changed, sleep(100, 'pending')])) === 'pending');
  await takeFromAll();

  console.log(`${title}, and ${wrong} responses are wrong:`);
  const usage = await (await fetch(`${first.url}/usage`)).json();
  for (const name of Object.keys(usage).sort()) {
    const customers = usage[name].map(({ customer }) => customer).sort();
    console.log(`  ${name} has ${customers.join(', ')}`);
  }
}

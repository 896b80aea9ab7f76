// Three servers on 127.0.0.1, on ports that the system picks, with one user each.
import { spawn } from 'node:child_process';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { io } from 'socket.io-client';
import { connect } from './public/connect.js';

const program = fileURLToPath(new URL('server.ts', import.meta.url));
const children = [];
let serverLogs = '';
process.on('exit', (code) => {
  for (const child of children) child.kill('SIGKILL');
  if (code !== 0) process.stderr.write(serverLogs);
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

const first = await start('chat-1');
const [second, third] = await Promise.all([start('chat-2', first), start('chat-3', first)]);
const users = [join('Ada', first), join('Ben', second), join('Cy', third)];
const [ada, ben, cy] = users;
await showOnline('Three users connect, each to a different server:');

const burst = Array.from({ length: 2_000 }, (_, index) => `message ${index}`);
console.log(`Ada sends ${burst.length} messages at once:`);
for (const text of burst) void ada.say(text);
for (const { name, messages } of users) {
  await until(() => messages.length >= burst.length);
  const misplaced = messages.splice(0).filter(({ text }, index) => text !== burst[index]);
  console.log(`  ${name} receives them all, ${misplaced.length} out of order`);
}

// Ben's reconnection waits for this step, so that the output is the same on a slow computer.
let letBenReconnect;
ben.reconnectAfter = new Promise((resolve) => {
  letBenReconnect = resolve;
});
second.child.kill('SIGKILL');
await until(() => ben.hasLostConnection);
console.log('chat-2 is killed. Ada writes once while Ben is disconnected, and once afterward:');
await ada.say('Ben, are you there?');
await until(() => cy.messages.length > 0);
letBenReconnect();
await until(() => ben.server !== 'chat-2');
await ada.say('Welcome back!');
for (const { name, messages } of users) {
  await until(() => messages.some(({ text }) => text === 'Welcome back!'));
  console.log(`  ${name} reads: ${messages.map(({ text }) => `"${text}"`).join(' ')}`);
}
await showOnline('Ben has moved to another server:');
process.exit();

async function start(name, seed) {
  const flags = ['--name', name, '--port', '0', '--gossip', '127.0.0.1:0'];
  if (seed) flags.push('--join', seed.gossip);
  const stdio = ['ignore', 'pipe', 'pipe'];
  const child = spawn(process.execPath, [program, ...flags], { cwd: tmpdir(), stdio });
  children.push(child);
  createInterface(child.stderr).on('line', (line) => {
    serverLogs += `${name}: ${line}\n`;
  });
  const [, url, port] = await new Promise((resolve, reject) => {
    child.once('close', () => reject(new Error(`${name} did not start`)));
    createInterface(child.stdout).on('line', (line) => {
      const match = /serves (\S+) and gossips on port (\d+)/.exec(line);
      if (match) resolve(match);
    });
  });
  return { child, url, gossip: `127.0.0.1:${port}` };
}

/** Connects as the page does, and records what the page would show. */
function join(name, { url }) {
  const user = { name, server: undefined, online: [], messages: [], hasLostConnection: false };
  const listeners = {
    welcome: (server) => Object.assign(user, { server }),
    users: (online) => Object.assign(user, { online }),
    lost() {
      user.hasLostConnection = true;
      return user.reconnectAfter;
    },
    message: (message) => user.messages.push(message),
  };
  return Object.assign(user, connect(io, { url, name, listeners }));
}

/** Prints each user's list of who is online, once it is up to date. */
async function showOnline(title) {
  const describe = (list) => list.map(({ name, server }) => `${name} on ${server}`).join(', ');
  console.log(title);
  for (const user of users) {
    await until(() => describe(user.online) === describe(users));
    console.log(`  ${user.name} sees ${describe(user.online)}`);
  }
}

async function until(check) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await sleep(10))
    if (check()) return;
  throw new Error(`timed out waiting for: ${check}`);
}

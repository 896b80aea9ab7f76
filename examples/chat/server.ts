// node server.ts --name chat-1 --port 3001 --gossip 127.0.0.1:7951 [--join 127.0.0.1:7952]
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parseArgs } from 'node:util';
import { Cluster } from '@tserf/core';
import { Server } from 'socket.io';
import { createAdapter, tags } from './adapter.ts';

const nameLimit = 30;
const textLimit = 2_000;

const { values: flags } = parseArgs({
  options: {
    name: { type: 'string', default: 'chat-1' },
    host: { type: 'string', default: '127.0.0.1' },
    port: { type: 'string', default: '3001' },
    gossip: { type: 'string', default: '127.0.0.1:7951' },
    join: { type: 'string', multiple: true, default: [] },
  },
});

const files = new Map([
  ['/', publicFile('index.html', 'text/html')],
  ['/style.css', publicFile('style.css', 'text/css')],
  ['/page.js', publicFile('page.js', 'text/javascript')],
  ['/connect.js', publicFile('connect.js', 'text/javascript')],
]);
const http = createServer((request, response) => {
  const file = files.get(request.url?.split('?')[0] ?? '');
  if (file === undefined) response.writeHead(404).end();
  else response.writeHead(200, { 'Content-Type': `${file.type}; charset=utf-8` }).end(file.body);
});
await once(http.listen(Number(flags.port), flags.host), 'listening');
const url = `http://${flags.host}:${(http.address() as AddressInfo).port}`;

// The node stays offline until it can handle the other servers' messages.
const cluster = await Cluster.start({
  node: flags.name,
  bind: flags.gossip,
  encryptionKey: process.env['CLUSTER_KEY'], // Required beyond 127.0.0.1.
  join: flags.join,
  tags: { ...tags, url },
  startOffline: true,
  logger: { ...console, debug() {}, info() {} },
});
const io = new Server(http, {
  adapter: createAdapter(cluster, console.warn),
  transports: ['websocket'], // Long polling would need sticky sessions.
});

io.use((socket, next) => {
  const { name } = socket.handshake.auth;
  if (!isText(name, nameLimit)) return next(new Error(`a name has 1 to ${nameLimit} characters`));
  socket.data = { name, server: cluster.name };
  next();
});

io.on('connection', (socket) => {
  socket.emit('welcome', cluster.name);
  socket.emit('servers', serverUrls());
  socket.on('say', (text: unknown, acknowledge: unknown) => {
    const isValid = isText(text, textLimit);
    if (isValid) io.emit('message', { name: socket.data.name, text });
    if (typeof acknowledge === 'function') acknowledge(isValid);
  });
  socket.on('disconnect', announceUsersChanged);
  announceUsersChanged();
});
io.on('users-changed', scheduleUserList);

let isStopping = false;
let isListScheduled = false;
let lastListRequested = 0;
let lastListSent = 0;

// A killed server can't announce that its users are gone, so membership changes count as well.
cluster.watchOwners({ tags }, () => {
  io.local.emit('servers', serverUrls());
  scheduleUserList();
});

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, stop);
await cluster.goOnline();
console.log(`${cluster.name} serves ${url} and gossips on port ${cluster.bind.port}`);

function announceUsersChanged(): void {
  io.serverSideEmit('users-changed');
  scheduleUserList();
}

/** Waits a moment, so that many users who arrive together cause one update. */
function scheduleUserList(): void {
  if (isListScheduled) return;
  isListScheduled = true;
  setTimeout(sendUserList, 100).unref();
}

async function sendUserList(): Promise<void> {
  isListScheduled = false;
  if (isStopping) return; // The others don't send to a member that is leaving.
  lastListRequested += 1;
  const list = lastListRequested;
  try {
    const users = (await io.timeout(2_000).fetchSockets()).map(({ data }) => data);
    if (list < lastListSent) return;
    lastListSent = list;
    users.sort((a, b) => a.name.localeCompare(b.name));
    io.local.emit('users', users);
  } catch (error) {
    console.warn(`could not list the users: ${error}`);
    if (list === lastListRequested) scheduleUserList();
  }
}

function serverUrls() {
  return cluster.members
    .filter((member) => member.status === 'alive' && member.tags.role === tags.role)
    .sort((a, b) => a.name.localeCompare(b.name))
    .map((member) => member.tags.url);
}

/** Sends the users away first, because they would miss messages once the node has left. */
async function stop(): Promise<void> {
  isStopping = true;
  const closing = io.close();
  http.closeAllConnections();
  await cluster.close();
  await closing;
}

function isText(value: unknown, limit: number): value is string {
  return typeof value === 'string' && value.trim() !== '' && value.length <= limit;
}

function publicFile(name: string, type: string) {
  return { type, body: readFileSync(new URL(`public/${name}`, import.meta.url)) };
}

// Core NATS without TLS. Both sides are clients of a `nats-server`, which the responder starts.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { connect as connectToServer } from '@nats-io/transport-node';
import { chunkSizes, fetchRequest, messageLimitBytes, responders, timeoutMs } from './service.mjs';

const chunksInFlight = 8;
const patience = { timeout: timeoutMs };

export async function listen(dir) {
  const address = await startServer(dir);
  const connection = await open(address);
  for (const [name, respond] of Object.entries(responders)) {
    // A callback is faster than the subscription's iterator.
    connection.subscribe(name, {
      callback(error, message) {
        if (error) throw error;
        message.respond(respond(message.data));
      },
    });
  }
  await connection.flush();
  return address;
}

export async function connect(address) {
  const connection = await open(address);
  const call = async (name, bytes) => (await connection.request(name, bytes, patience)).data;
  return {
    call,
    // Core NATS has no stream with flow control, so the reader requests one chunk after another,
    // with a few in flight.
    async *stream(totalBytes, chunkBytes) {
      const pending = [];
      for (const size of chunkSizes(totalBytes, chunkBytes)) {
        pending.push(call('fetch', fetchRequest(size)));
        if (pending.length === chunksInFlight) yield pending.shift();
      }
      yield* pending;
    },
  };
}

function open(address) {
  // By default, the client captures a stack trace for each request.
  return connectToServer({ servers: address, noAsyncTraces: true });
}

/** Returns the address of a server that runs until this process exits. It logs no messages. */
async function startServer(dir) {
  const config = join(dir, 'nats.conf');
  writeFileSync(config, `host: 127.0.0.1\nport: -1\nmax_payload: ${messageLimitBytes}\n`);
  const server = spawn('nats-server', ['--config', config], {
    // Debian installs the server in a directory that is only on root's path.
    env: { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  process.on('exit', () => server.kill());
  try {
    await once(server, 'spawn');
  } catch (cause) {
    throw new Error('Cannot start nats-server: apt-get install nats-server', { cause });
  }
  const lines = [];
  for await (const line of createInterface({ input: server.stderr })) {
    const [, address] = /Listening for client connections on (\S+)/.exec(line) ?? [];
    if (address !== undefined) return address;
    lines.push(line);
  }
  throw new Error(`nats-server exited:\n${lines.join('\n')}`);
}

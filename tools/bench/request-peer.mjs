// One side of the `request` benchmark. Without an address, it responds and reports its own address.
// With one, it calls that address and reports its measurements.
import { once } from 'node:events';
import { Agent, createServer, request } from 'node:http';
import { Cluster } from '@tserf/core';

const payload = JSON.stringify({ key: 'user:42', fields: ['name', 'email', 'plan', 'createdAt'] });
const inFlight = 32;
const callCount = 5_000;
const options = { bind: '127.0.0.1:0', encryptionKey: Buffer.alloc(32, 1).toString('base64') };

const transports = {
  tserf: {
    async listen() {
      const cluster = await Cluster.start({ ...options, node: 'responder' });
      cluster.onRequest('call', ({ text }) => answer(text));
      return `127.0.0.1:${cluster.bind.port}`;
    },
    async connect(address) {
      const cluster = await Cluster.start({ ...options, node: 'caller', join: [address] });
      const patience = { timeoutMs: 60_000 };
      return async (text) => (await cluster.request('responder', 'call', text, patience)).text;
    },
  },
  http: {
    async listen() {
      const server = createServer((incoming, out) =>
        read(incoming, (text) => out.end(answer(text))),
      );
      await once(server.listen(0, '127.0.0.1'), 'listening');
      return String(server.address().port);
    },
    async connect(port) {
      const agent = new Agent({ keepAlive: true });
      const target = { host: '127.0.0.1', port, method: 'POST', agent };
      return (text) =>
        new Promise((resolve, reject) => {
          request(target, (response) => read(response, resolve))
            .on('error', reject)
            .end(text);
        });
    },
  },
};

const [name, address] = process.argv.slice(2);
const { listen, connect } = transports[name];
process.on('disconnect', () => process.exit());
process.send(address === undefined ? await listen() : await measure(await connect(address)));

function answer(text) {
  return text === 'cpu' ? String(cpuMicros()) : text;
}

async function measure(call) {
  const bothCpuMicros = async () => Number(await call('cpu')) + cpuMicros();
  // Lets the JIT warm up.
  await latenciesOf(call, inFlight);
  const alone = (await latenciesOf(call, 1)).sort((a, b) => a - b);
  const cpuBefore = await bothCpuMicros();
  const fromMs = performance.now();
  await latenciesOf(call, inFlight);
  return {
    latencyMs: alone[alone.length >> 1],
    perSecond: (1_000 * callCount) / (performance.now() - fromMs),
    cpuMicros: ((await bothCpuMicros()) - cpuBefore) / callCount,
  };
}

async function latenciesOf(call, callers) {
  const latencies = [];
  let left = callCount;
  async function callBackToBack() {
    while (left > 0) {
      left -= 1;
      const fromMs = performance.now();
      if ((await call(payload)) !== payload) throw new Error('the response is wrong');
      latencies.push(performance.now() - fromMs);
    }
  }
  await Promise.all(Array.from({ length: callers }, callBackToBack));
  return latencies;
}

function read(stream, done) {
  let text = '';
  stream.on('data', (chunk) => {
    text += chunk;
  });
  stream.on('end', () => done(text));
}

function cpuMicros() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

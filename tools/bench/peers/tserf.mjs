// tserf with encryption, and otherwise its defaults.
import { Cluster, defineCall } from '@tserf/core';
import { chunksFor, orderSchema, responders, streamRequest, timeoutMs } from './service.mjs';

const options = { bind: '127.0.0.1:0', encryptionKey: Buffer.alloc(32, 1).toString('base64') };
const patience = { timeoutMs };
const typedEcho = defineCall({ name: 'typed', input: orderSchema, output: orderSchema });

export async function listen() {
  const cluster = await Cluster.start({ ...options, node: 'responder' });
  for (const [name, respond] of Object.entries(responders)) {
    cluster.onRequest(name, ({ payload }) => respond(payload));
  }
  cluster.onRequest(typedEcho, (order) => order);
  cluster.onRequest('stream', async function* ({ payload }) {
    yield* chunksFor(payload);
  });
  return `127.0.0.1:${cluster.bind.port}`;
}

export async function connect(address) {
  const cluster = await Cluster.start({ ...options, node: 'caller', join: [address] });
  return {
    async call(name, bytes) {
      return (await cluster.request('responder', name, bytes, patience)).payload;
    },
    typed: (order) => cluster.request('responder', typedEcho, order, patience),
    async *stream(totalBytes, chunkBytes) {
      const request = streamRequest(totalBytes, chunkBytes);
      const chunks = cluster.requestStream('responder', 'stream', request, patience);
      for await (const { payload } of chunks) yield payload;
    },
  };
}

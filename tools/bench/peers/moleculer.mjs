// Moleculer with its TCP transporter, which doesn't encrypt, and MessagePack.
import { Server } from 'node:net';
import { Readable } from 'node:stream';
import { ServiceBroker, Transporters } from 'moleculer';
import { chunksFor, messageLimitBytes, responders, streamRequest } from './service.mjs';

export async function listen() {
  const broker = brokerOf('responder', []);
  const actions = {
    stream: ({ params }) => Readable.from(chunksFor(params), { objectMode: false }),
  };
  for (const [name, respond] of Object.entries(responders)) {
    actions[name] = ({ params }) => respond(params);
  }
  broker.createService({ name: 'bench', actions });
  await broker.start();
  return `127.0.0.1:${broker.transit.tx.opts.port}/responder`;
}

export async function connect(address) {
  const broker = brokerOf('caller', [address]);
  await broker.start();
  // Saves the two seconds until the first round of gossip.
  broker.transit.tx.sendGossipRequest();
  await broker.waitForServices('bench', 30_000, 20);
  const call = (name, bytes) => broker.call(`bench.${name}`, bytes);
  return {
    call,
    async *stream(totalBytes, chunkBytes) {
      yield* await call('stream', streamRequest(totalBytes, chunkBytes));
    },
  };
}

function brokerOf(nodeID, urls) {
  return new ServiceBroker({
    nodeID,
    logger: false,
    // The faster of Moleculer's two serializers for MessagePack.
    serializer: 'Notepack',
    transporter: new LoopbackTransporter({
      udpDiscovery: false,
      urls,
      maxPacketSize: messageLimitBytes,
    }),
  });
}

/** The TCP transporter has no options for the addresses that it binds and advertises. */
class LoopbackTransporter extends Transporters.TCP {
  getNodeAddress() {
    return '127.0.0.1';
  }

  async startTcpServer() {
    const { listen: listenAnywhere } = Server.prototype;
    Server.prototype.listen = function (options, listener) {
      return listenAnywhere.call(this, { ...options, host: '127.0.0.1', port: 0 }, listener);
    };
    try {
      return await super.startTcpServer();
    } finally {
      Server.prototype.listen = listenAnywhere;
    }
  }
}

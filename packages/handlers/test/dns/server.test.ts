import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { type DecodedPacket, decode, encode } from 'dns-packet';
import { expect, test } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import dns from '../../src/dns/index.js';

function query(name: string, type: 'A' | 'SRV' = 'A'): Buffer {
  return encode({ id: 1, questions: [{ name, type }] });
}

async function askByUdp(port: number, name: string, type?: 'SRV'): Promise<unknown[]> {
  const socket = createSocket('udp4');
  socket.send(query(name, type), port, '127.0.0.1');
  const [response] = (await once(socket, 'message')) as [Buffer];
  socket.close();
  return addressesIn(decode(response));
}

function addressesIn({ answers = [] }: DecodedPacket): unknown[] {
  return answers.map((answer) => ('data' in answer ? answer.data : undefined));
}

function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

async function readResponses(socket: Socket, count: number): Promise<DecodedPacket[]> {
  const responses: DecodedPacket[] = [];
  let received = Buffer.alloc(0);
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    while (received.length >= 2 && received.length >= 2 + received.readUInt16BE(0)) {
      const end = 2 + received.readUInt16BE(0);
      responses.push(decode(received.subarray(2, end)));
      received = received.subarray(end);
      if (responses.length === count) return responses;
    }
  }
  throw new Error(`the connection ended after ${responses.length} responses`);
}

test('the server tracks membership changes', async () => {
  const port = await freePort();
  const handler = await TestHandler.start(dns, { options: { zone: 'cluster.test', port } });
  const name = 'web.cluster.test';

  expect(await askByUdp(port, name)).toEqual([]);
  await handler.join(testMember({ name: 'a', address: '10.0.0.1', tags: { role: 'web' } }));
  expect(await askByUdp(port, name)).toEqual(['10.0.0.1']);
  await handler.fail('a');
  expect(await askByUdp(port, name)).toEqual([]);

  await handler.stop();
});

test('a connection can carry many queries, in pieces of any size', async () => {
  const port = await freePort();
  const handler = await TestHandler.start(dns, { options: { zone: 'cluster.test', port } });
  const socket = connect(port, '127.0.0.1');

  const queries = ['self.node.cluster.test', 'missing.cluster.test', 'example.com'].map((name) =>
    query(name),
  );
  for (const byte of Buffer.concat(queries.map(framed))) socket.write(Buffer.of(byte));

  const responses = await readResponses(socket, 3);
  expect(responses.map(addressesIn)).toEqual([['127.0.0.1'], [], []]);
  await handler.stop();
});

test('a connection that sends garbage is closed, and others are still served', async () => {
  const port = await freePort();
  const handler = await TestHandler.start(dns, { options: { zone: 'cluster.test', port } });
  const socket = connect(port, '127.0.0.1').resume();

  socket.write('GET / HTTP/1.1\r\n\r\n');

  await once(socket, 'close');
  expect(await askByUdp(port, 'self.node.cluster.test')).toEqual(['127.0.0.1']);
  await handler.stop();
});

test('a port in use is an error, and the port is released on stop', async () => {
  const port = await freePort();
  const options = { zone: 'cluster.test', port };
  const handler = await TestHandler.start(dns, { options });

  await expect(TestHandler.start(dns, { options })).rejects.toThrow(
    `cannot listen on 127.0.0.1:${port}: address already in use`,
  );

  await handler.stop();
  await (await TestHandler.start(dns, { options })).stop();
});

test('SRV records follow a published port, but a port tag is reported as fixed', async () => {
  const port = await freePort();
  const handler = await TestHandler.start(dns, { options: { zone: 'test', port } });
  await handler.join(testMember({ name: 'a', tags: { ports: 'shop:81' } }));
  expect(await askByUdp(port, '_shop._tcp.test', 'SRV')).toMatchObject([{ port: 81 }]);

  await handler.update('a', { ports: 'shop:82' });
  expect(await askByUdp(port, '_shop._tcp.test', 'SRV')).toMatchObject([{ port: 82 }]);
  expect(await handler.pools()).not.toHaveProperty('dns.servers.0.address');

  await handler.update('a', { ports: 'shop:82', role: 'web', port: '82' });
  expect(await handler.pools()).toHaveProperty('dns.servers.0.address.port', 82);
  await handler.stop();
});

import { once } from 'node:events';
import { createServer as createWebServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Aws, connectAws, listInstances } from '../../src/index.js';

test('a server that accepts connections but never responds causes an error', async () => {
  const aws = await connectTo(createServer());

  await expect(listInstances(aws)).rejects.toMatchObject({
    code: 'UNREACHABLE',
    message: 'cannot reach AWS (timeout)',
  });
});

test.each([
  [200, { 'content-type': 'text/html' }, '<html><body>Please log in</body></html>'],
  [200, {}, ''],
  [302, { location: '/login' }, ''],
  [404, { 'content-type': 'text/html' }, 'not found'],
])(
  'a web page with status %d is not parsed as an empty instance list',
  async (status, headers, page) => {
    const aws = await connectTo(
      createWebServer((_, response) => void response.writeHead(status, headers).end(page)),
    );

    await expect(listInstances(aws)).rejects.toMatchObject({
      code: 'UNREACHABLE',
      message: `the response is not from AWS (HTTP status ${status})`,
    });
  },
);

test('an error without a content type is still read', async () => {
  const error = '<Response><Errors><Error><Code>DryRunOperation</Code></Error></Errors></Response>';
  const aws = await connectTo(
    createWebServer((_, response) => void response.writeHead(412).end(error)),
  );

  await expect(listInstances(aws)).rejects.toMatchObject({ serviceCode: 'DryRunOperation' });
});

async function connectTo(server: Server): Promise<Aws> {
  server.listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return connectAws({
    region: 'eu-central-1',
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    maxAttempts: 1,
    timeoutMs: 100,
  });
}

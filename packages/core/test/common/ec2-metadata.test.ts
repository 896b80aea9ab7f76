import { createServer } from 'node:http';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { readMetadata } from '../../src/common/ec2-metadata.js';

const values: Readonly<Record<string, string>> = {
  'instance-id': 'i-0123456789abcdef0',
  'placement/availability-zone': 'eu-central-1a',
};

/** A fake metadata service that only responds to requests with the right token. */
const server = createServer((request, response) => {
  const path = request.url?.replace('/latest/meta-data/', '') ?? '';
  if (request.method === 'PUT' && request.headers['x-aws-ec2-metadata-token-ttl-seconds']) {
    response.end('the-token');
  } else if (request.headers['x-aws-ec2-metadata-token'] !== 'the-token') {
    response.writeHead(401).end();
  } else {
    response.writeHead(values[path] === undefined ? 404 : 200).end(values[path]);
  }
});
beforeAll(() => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)));
afterAll(() => void server.close());
beforeEach(() => {
  const address = server.address();
  const port = typeof address === 'object' ? address?.port : undefined;
  vi.stubEnv('AWS_EC2_METADATA_SERVICE_ENDPOINT', `http://127.0.0.1:${port}`);
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', undefined);
});
afterEach(() => vi.unstubAllEnvs());

test('values are read with a token', async () => {
  expect(await readMetadata('instance-id')).toBe('i-0123456789abcdef0');
  expect(await readMetadata('placement/availability-zone')).toBe('eu-central-1a');
});

test('the error for a missing tag suggests a fix', async () => {
  await expect(readMetadata('tags/instance/role')).rejects.toMatchObject({
    code: 'NOT_FOUND',
    message: 'the instance has no metadata "tags/instance/role"',
    remedy: 'add the tag, and enable tags in the instance metadata options',
  });
});

test('an empty path is rejected', async () => {
  await expect(readMetadata('')).rejects.toMatchObject({ code: 'INVALID' });
});

test('no request is sent when the service is disabled', async () => {
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');

  await expect(readMetadata('instance-id')).rejects.toMatchObject({ code: 'UNREACHABLE' });
});

test('a machine outside EC2 has no metadata', async () => {
  vi.stubEnv('AWS_EC2_METADATA_SERVICE_ENDPOINT', 'http://127.0.0.1:1');

  await expect(readMetadata('instance-id')).rejects.toMatchObject({
    code: 'UNREACHABLE',
    remedy: 'it is only available on Amazon EC2, and containers need a hop limit of 2',
  });
});

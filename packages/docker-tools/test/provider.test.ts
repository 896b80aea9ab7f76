import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import provider from '../src/provider.js';

const containers = [
  { lan: { IPAddress: '172.18.0.2' }, other: { IPAddress: '172.19.0.2' } },
  { lan: { IPAddress: '172.18.0.3' } },
  // In the host network, a container has no address of its own.
  { host: { IPAddress: '' } },
].map((Networks) => ({ NetworkSettings: { Networks } }));

/** The queries received by a fake engine that has these containers. */
const asked: URLSearchParams[] = [];
const server = createServer(({ url = '' }, response) => {
  const { pathname, searchParams } = new URL(url, 'http://engine');
  const isList = pathname.endsWith('/containers/json');
  if (isList) asked.push(searchParams);
  const answer = isList ? containers : { Version: '28.0.1', ApiVersion: '1.48' };
  response.setHeader('content-type', 'application/json').end(JSON.stringify(answer));
});
let host: string;
beforeAll(async () => {
  // An agent in a container has no docker CLI.
  vi.stubEnv('PATH', '/nonexistent');
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  host = `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => {
  server.close();
  vi.unstubAllEnvs();
});

test('finds the addresses of running containers with the label', async () => {
  const found = await provider.resolve({ label: 'tserf.cluster=lab', host });

  expect(found).toEqual(['172.18.0.2', '172.19.0.2', '172.18.0.3']);
  expect(JSON.parse(asked.at(-1)?.get('filters') ?? '')).toEqual({
    label: ['tserf.cluster=lab'],
    status: ['running'],
  });
});

test('can be restricted to one network', async () => {
  const found = await provider.resolve({ label: 'x', host, network: 'lan' });

  expect(found).toEqual(['172.18.0.2', '172.18.0.3']);
});

test('a label is required', () => {
  const [issue] = provider.options.safeParse({}).error?.issues ?? [];

  expect(`${issue?.path.join('.')}: ${issue?.message}`).toBe('label: is missing');
});

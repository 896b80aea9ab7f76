import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import provider from '../src/provider.js';

const tag = { tag_key: 'tserf:cluster', tag_value: 'lab' };

test.each([
  [{}, 'tag_key: is missing'],
  [{ tag_key: '', tag_value: 'x' }, 'tag_key: is empty'],
  [{ ...tag, addr_type: 'v4' }, 'addr_type: must be one of private_v4, public_v4, public_v6'],
  [{ ...tag, service: 'ecs' }, 'service: must be ec2; others are not supported'],
  [{ ...tag, ecs_cluster: 'x' }, 'ecs_cluster: is for service=ecs, which is not supported'],
  [{ ...tag, access_key_id: 'x' }, 'access_key_id: must be given together with secret_access_key'],
  [{ ...tag, endpoint: 'x' }, 'endpoint: must be a URL'],
])('%j is rejected', (keys, problem) => {
  const [issue] = provider.options.safeParse(keys).error?.issues ?? [];

  expect(`${issue?.path.join('.')}: ${issue?.message}`).toBe(problem);
});

test('only the tag is required', () => {
  expect(provider.options.parse(tag)).toEqual({ ...tag, addr_type: 'private_v4' });
});

describe('given a response from AWS', () => {
  const instance = (id: string, addresses: string, cluster = 'lab') =>
    `<item><instanceId>${id}</instanceId><instanceState><name>running</name></instanceState>
    ${addresses}<tagSet><item><key>tserf:cluster</key><value>${cluster}</value></item></tagSet></item>`;
  const complete = `<privateIpAddress>10.0.0.1</privateIpAddress><ipAddress>203.0.113.1</ipAddress>
    <networkInterfaceSet><item><ipv6AddressesSet><item><ipv6Address>2001:db8::1</ipv6Address></item>
    </ipv6AddressesSet></item></networkInterfaceSet>`;
  const instances = [
    instance('i-1', complete),
    // This instance has just been launched.
    instance('i-2', ''),
    // EC2 treats `*` in tag filters as a wildcard.
    instance('i-3', '<privateIpAddress>10.0.0.3</privateIpAddress>', 'label'),
  ];
  const requests: { readonly body: URLSearchParams; readonly authorization: string }[] = [];
  const server = createServer(async (request, response) => {
    const { authorization = '' } = request.headers;
    requests.push({ body: new URLSearchParams(await text(request)), authorization });
    const list = `<item><instancesSet>${instances.join('')}</instancesSet></item>`;
    response.setHeader('content-type', 'text/xml');
    response.end(
      `<DescribeInstancesResponse><reservationSet>${list}</reservationSet></DescribeInstancesResponse>`,
    );
  });
  let endpoint: string;
  beforeAll(async () => {
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  afterAll(() => void server.close());

  test.each([
    ['private_v4', '10.0.0.1'],
    ['public_v4', '203.0.113.1'],
    ['public_v6', '2001:db8::1'],
  ])('finds the %s addresses even if an instance has none yet', async (type, address) => {
    const keys = { ...tag, addr_type: type, endpoint, region: 'eu-central-1' };
    const credentials = { access_key_id: 'AKIATEST', secret_access_key: 'secret' };
    const config = provider.options.parse({ ...keys, ...credentials });

    expect(await provider.resolve(config, new AbortController().signal)).toEqual([address]);
    const { body, authorization } = requests.at(-1) ?? {};
    expect(authorization).toMatch(/Credential=AKIATEST\/\d+\/eu-central-1\/ec2\//);
    expect(body?.get('Filter.1.Value.1')).toBe('running');
    expect(body?.get('Filter.2.Name')).toBe('tag:tserf:cluster');
  });
});

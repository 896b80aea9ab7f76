import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { invokeCommand, nonSnakeCaseKeys } from '@tserf/command/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { command as aws } from '../../src/commands/index.js';

/** A fake EC2 with one instance that tserf didn't launch. It rejects all changes. */
const ec2 = createServer(async (request, response) => {
  const body = await text(request);
  response.statusCode = body.includes('Action=DescribeInstances&') ? 200 : 400;
  response.setHeader('content-type', 'text/xml');
  response.end(`<DescribeInstancesResponse><reservationSet><item><instancesSet><item>
    <instanceId>i-1</instanceId><instanceState><name>running</name></instanceState>
    <tagSet><item><key>Name</key><value>web</value></item></tagSet>
    </item></instancesSet></item></reservationSet></DescribeInstancesResponse>`);
});
let url = '';

beforeAll(async () => {
  await new Promise<void>((resolve) => ec2.listen(0, '127.0.0.1', resolve));
  url = `http://127.0.0.1:${(ec2.address() as AddressInfo).port}`;
});
afterAll(() => ec2.close());

beforeEach(() => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  vi.stubEnv('AWS_REGION', 'us-east-1');
  // Otherwise, the AWS SDK may look for credentials over the network.
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
});
afterEach(() => {
  vi.unstubAllEnvs();
});

test('does not terminate instances that tserf did not launch', async () => {
  const { code, stderr } = await invokeCommand(aws, [
    'terminate',
    'web',
    '-yes',
    `-endpoint-url=${url}`,
  ]);

  expect(stderr).toContain('Error: the instance "web" was not created by tserf\n');
  expect(code).toBe(5);
});

test.each(['ls', 'show web'])('%s -format=json prints keys in snake_case', async (line) => {
  const args = [...line.split(' '), '-format=json', `-endpoint-url=${url}`];

  const instances = JSON.parse((await invokeCommand(aws, args)).stdout);

  expect(instances).toMatchObject([{ id: 'i-1' }]);
  // `Name` is the name of a tag.
  expect(nonSnakeCaseKeys(instances)).toEqual(['0.tags.Name']);
});

test('ssh parses its own flags after the instance argument, but not the flags of the remote command', async () => {
  const flags = [`-endpoint-url=${url}`, 'web', '-format=json', '--', 'grep', '-v', '-h', 'x'];
  const { code, stdout } = await invokeCommand(aws, ['ssh', ...flags]);

  expect(JSON.parse(stdout).error.message).toBe('web (i-1) has no address');
  expect(code).toBe(1);
});

test('-profile also selects the endpoint', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-profile-'));
  const file = join(dir, 'config');
  const keys = 'aws_access_key_id = test\naws_secret_access_key = test';
  writeFileSync(
    file,
    `[default]\nendpoint_url = http://127.0.0.1:1\n[profile local]\nendpoint_url = ${url}\n${keys}\n`,
  );
  vi.stubEnv('AWS_CONFIG_FILE', file);
  vi.stubEnv('AWS_PROFILE', 'default');
  vi.stubEnv('AWS_ACCESS_KEY_ID', undefined);

  const { stdout, stderr } = await invokeCommand(aws, ['ls', '-profile=local', '-max-attempts=1']);

  rmSync(dir, { recursive: true });
  expect(stdout, stderr).toMatch(/^web +i-1 /m);
});

test('launch -ssh checks the private key before it launches anything', async () => {
  const flags = ['-ssh', '-identity-file=/nonexistent', `-endpoint-url=${url}`];
  const { code, stderr } = await invokeCommand(aws, ['launch', ...flags]);

  expect(stderr).toMatch(/^Error: cannot read the key: ENOENT/);
  expect(code).toBe(4);
});

test('wait reports what it is waiting for', async () => {
  const { stdout, stderr } = await invokeCommand(aws, [
    'wait',
    'web',
    '-for=running',
    `-endpoint-url=${url}`,
  ]);

  expect(stderr).toMatch(/^running web \(\d+ ms\)\n$/);
  expect(stdout).toMatch(/^web +i-1 +running /m);
});

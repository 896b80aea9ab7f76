import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import type { AgentFlags } from '../../../src/main/config/flags.js';
import { readSettings, resolveConfig } from '../../../src/main/config/resolve-config.js';
import { showConfig } from '../../../src/main/config/show-config.js';
import { configured } from '../../running.js';

const values: Readonly<Record<string, string>> = {
  'instance-id': 'i-0123456789abcdef0',
  'public-ipv4': '203.0.113.5',
  'placement/availability-zone': 'eu-central-1a',
  'tags/instance/role': 'web',
};

/** A fake instance metadata service. */
const server = createServer((request, response) => {
  const value = values[request.url?.replace('/latest/meta-data/', '') ?? ''];
  if (request.method === 'PUT') response.end('token');
  else response.writeHead(value === undefined ? 404 : 200).end(value);
});
beforeAll(() => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)));
afterAll(() => void server.close());
beforeEach(() => {
  const { port } = server.address() as AddressInfo;
  vi.stubEnv('AWS_EC2_METADATA_SERVICE_ENDPOINT', `http://127.0.0.1:${port}`);
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', undefined);
});
afterEach(() => vi.unstubAllEnvs());

const resolve = (flags: AgentFlags) => resolveConfig(flags, () => {});

const yaml = `
bind: 0.0.0.0:7000
ec2:
  node_name: instance-id
  advertise: public-ipv4
  tags: { zone: placement/availability-zone, role: tags/instance/role }
`;

test('name, address and tags come from the instance', async () => {
  expect(await resolve(configured('yaml', yaml))).toMatchObject({
    node: 'i-0123456789abcdef0',
    advertise: { host: '203.0.113.5', port: 7_000 },
    tags: { zone: 'eu-central-1a', role: 'web' },
  });
});

test('files and flags take precedence, and the origin of each value is shown', async () => {
  const flags = { ...configured('yaml', `${yaml}tags: { role: db }`), node: 'one' };

  const shown = await showConfig(flags, { format: 'yaml', showsSecrets: false, notice: () => {} });

  expect(shown).toMatch(/^node_name: one # -node$/m);
  expect(shown).toMatch(/^advertise: 203\.0\.113\.5:7000 # metadata public-ipv4$/m);
  expect(shown).toMatch(/^ {2}zone: eu-central-1a # metadata placement\/availability-zone$/m);
  expect(shown).toMatch(/^ {2}role: db # .*\.yaml:7:9$/m);
});

test('an unknown path is reported with its position', async () => {
  const flags = configured('yaml', 'ec2:\n  tags: { rack: placement/rack }');

  await expect(resolve(flags)).rejects.toThrow(
    /^'ec2\.tags\.rack': the instance has no metadata "placement\/rack" in .*\.yaml:2:11$/,
  );
});

test('the settings for an instance can be read on another machine', async () => {
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');

  expect(await readSettings(configured('yaml', yaml))).toMatchObject({ bind: '0.0.0.0:7000' });
});

import { createSocket } from 'node:dgram';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Answer, decode, encode } from 'dns-packet';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findAddresses } from '../../../src/discovery/providers/find-addresses.js';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-providers-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

/** Writes a provider that resolves to the value of this expression. */
function provider(name: string, expression: string): void {
  writeFileSync(
    join(dir, name),
    `export default { async resolve(config, signal) { return ${expression}; } };`,
  );
}

describe('a provider in a file', () => {
  test('receives the keys of the address and returns addresses', async () => {
    provider('one.mjs', '["10.0.0.1", "10.0.0.2:" + config.port, "10.0.0.1", "[::1]:7000"]');

    expect(await findAddresses('provider=./one.mjs port=7000', { dir })).toEqual([
      '10.0.0.1',
      '10.0.0.2:7000',
      '[::1]:7000',
    ]);
  });

  test('may return machines that have no address', async () => {
    provider('two.mjs', '[undefined, null, "", "10.0.0.1", "undefined", "undefined:7946", 5]');

    expect(await findAddresses('provider=./two.mjs', { dir })).toEqual(['10.0.0.1']);
  });

  test.each([
    ['nothing.mjs', 'undefined', 'expected a list of addresses, got undefined'],
    // This provider's error message contains a secret.
    [
      'refused.mjs',
      'Promise.reject(new Error("401 for key " + config.api_key))',
      '401 for key ***',
    ],
  ])('%s fails with a descriptive message', async (file, expression, message) => {
    provider(file, expression);

    const found = findAddresses(`provider=./${file} api_key=hunter2`, { dir });

    await expect(found).rejects.toThrow(`provider=./${file}: ${message}`);
  });

  test('stops when the signal is aborted, even if the provider ignores it', async () => {
    provider('slow.mjs', 'new Promise(() => {})');
    const ending = new AbortController();

    const found = findAddresses('provider=./slow.mjs', { dir, signal: ending.signal });
    ending.abort();

    await expect(found).rejects.toThrow('aborted');
  });
});

test('a provider package is resolved from the configuration directory', async () => {
  const home = join(dir, 'node_modules', 'tserf-consul');
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, 'package.json'), '{ "type": "module", "exports": "./index.js" }');
  writeFileSync(join(home, 'index.js'), 'export default { resolve: async () => ["10.0.0.9"] };');

  expect(await findAddresses('provider=tserf-consul', { dir })).toEqual(['10.0.0.9']);
});

test.each([
  ['provider=asw tag_key=a', "unknown provider 'asw' (did you mean aws?)"],
  ['provider=gce', "unknown provider 'gce' (known: dns, aws, docker)"],
  ['provider=./none.mjs', 'there is no file '],
  ['provider=dns nam=x', "'nam': unknown key, did you mean 'name'?"],
  ['provider=dns', "'name' is missing"],
])('%s is refused', async (text, message) => {
  await expect(findAddresses(text, { dir })).rejects.toThrow(message);
});

describe('provider=dns', () => {
  const records: Answer[] = [
    { type: 'A', name: 'seeds.test', data: '10.0.0.1' },
    { type: 'A', name: 'seeds.test', data: '10.0.0.2' },
    { type: 'AAAA', name: 'seeds.test', data: 'fd00::1' },
    { type: 'A', name: 'old.test', data: '10.0.0.3' },
    { type: 'SRV', name: '_serf._tcp.test', data: { target: 'seeds.test', port: 7000 } },
    { type: 'SRV', name: '_serf._tcp.test', data: { target: 'old.test', port: 7001 } },
    { type: 'SRV', name: '_serf._tcp.test', data: { target: 'gone.test', port: 7002 } },
  ];
  const server = createSocket('udp4');
  let address: string;
  beforeAll(async () => {
    server.on('message', (bytes, { port }) => {
      const { id, questions = [] } = decode(bytes);
      const answers = records.filter(({ name, type }) =>
        questions.some((asked) => asked.name === name && asked.type === type),
      );
      const isKnown = records.some(({ name }) => name === questions[0]?.name);
      const reply = encode({ type: 'response', id, flags: isKnown ? 0 : 3, questions, answers });
      server.send(reply, port, '127.0.0.1');
    });
    await new Promise<void>((resolve) => server.bind(0, '127.0.0.1', resolve));
    address = `127.0.0.1:${server.address().port}`;
  });
  afterAll(() => void server.close());

  test('finds the IPv4 and IPv6 addresses of a host', async () => {
    const found = await findAddresses(`provider=dns name=seeds.test server=${address}`);

    expect(found.sort()).toEqual(['10.0.0.1', '10.0.0.2', 'fd00::1']);
  });

  test('finds the hosts and ports of a service, even if one host is gone', async () => {
    const found = await findAddresses(`provider=dns name=_serf._tcp.test server=${address}`);

    expect(found.sort()).toEqual([
      '10.0.0.1:7000',
      '10.0.0.2:7000',
      '10.0.0.3:7001',
      '[fd00::1]:7000',
    ]);
  });

  test('says that a name does not exist', async () => {
    const found = findAddresses(`provider=dns name=gone.test server=${address}`);

    await expect(found).rejects.toThrow("provider=dns: no address found for 'gone.test'");
  });

  test('finds names in the hosts file', async () => {
    expect(await findAddresses('provider=dns name=localhost')).toContain('127.0.0.1');
  });
});

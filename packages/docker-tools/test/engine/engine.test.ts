import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { findEndpoint } from '../../src/engine/endpoint.js';
import { fakeEngine, withoutCli } from '../support/fake-engine.js';

test.each([
  [{ Version: '17.03', ApiVersion: '1.27' }, 'Docker 17.03 is too old'],
  [{}, 'it reports no version'],
  [Buffer.from('<html>'), 'it reports no version'],
])('rejects an engine whose version is %j', async (version, reason) => {
  await expect(fakeEngine({ 'GET /version': version })).rejects.toMatchObject({
    code: 'UNREACHABLE',
    message: expect.stringMatching(`^cannot use the Docker Engine at tcp://\\S+: ${reason}$`),
  });
});

// test/docker/engines.test.ts covers the setups that have the CLI.
describe('without the docker CLI', () => {
  function find(variables: object, config = '') {
    const dir = mkdtempSync(join(tmpdir(), 'tserf-config-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    writeFileSync(join(dir, 'config.json'), config);
    return findEndpoint({ env: { ...withoutCli, DOCKER_CONFIG: dir, ...variables } });
  }

  test.each([
    [{}, { kind: 'socket', path: '/var/run/docker.sock' }],
    [{ DOCKER_CONTEXT: 'default' }, { kind: 'socket', path: '/var/run/docker.sock' }],
    [{ DOCKER_HOST: 'tcp://[::1]' }, { kind: 'tcp', host: '::1', port: 2375 }],
    [{ DOCKER_HOST: 'tcp://socket_proxy:80' }, { kind: 'tcp', host: 'socket_proxy', port: 80 }],
  ])('%j leads to %j', async (variables, route) => {
    expect((await find(variables)).route).toEqual(route);
  });

  test('an address is shown without its password', async () => {
    await expect(find({ DOCKER_HOST: 'ssh://ada:secret@far' })).rejects.toThrow(
      'the Docker Engine at ssh://ada@far (DOCKER_HOST) needs the docker CLI',
    );
  });

  test('a damaged config.json is neither ignored nor quoted', async () => {
    await expect(find({}, '{"auths": secret')).rejects.toThrow(/json selects: invalid JSON$/);
  });

  test('an empty address does not select the default engine', async () => {
    await expect(findEndpoint({ host: '', env: withoutCli })).rejects.toThrow('is empty');
  });
});

describe('with a docker CLI', () => {
  function find(printed: string, variables: object, config = '') {
    const dir = mkdtempSync(join(tmpdir(), 'tserf-config-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    writeFileSync(join(dir, 'config.json'), config);
    writeFileSync(join(dir, 'docker'), `#!/bin/sh\necho '${printed}'\n`, { mode: 0o755 });
    return findEndpoint({ env: { PATH: dir, DOCKER_CONFIG: dir, ...variables } });
  }

  test.each([
    ['tcp://far:2375/staging', {}, '', 'a path'],
    ['tcp://far:2375', { DOCKER_CUSTOM_HEADERS: 'Stage=a' }, '', 'DOCKER_CUSTOM_HEADERS'],
    ['tcp://far:2375', {}, '{"HttpHeaders":{"Stage":"a"}}', 'the HttpHeaders'],
  ])('%s is refused if a proxy may choose the engine: %j %s', async (host, env, config, what) => {
    await expect(find(`far ${host}`, env, config)).rejects.toThrow(`(context far) with ${what}`);
  });

  test('the User-Agent that old versions have saved is no obstacle', async () => {
    const config = '{"HttpHeaders":{"User-Agent":"Docker-Client/19.03"}}';

    expect((await find('far tcp://far:2375', {}, config)).route).toEqual({ kind: 'cli' });
  });

  test('one without contexts, such as that of Podman, needs a socket to be named', async () => {
    await expect(find('', {})).rejects.toThrow('set DOCKER_HOST');
    expect((await find('', { DOCKER_HOST: 'unix:///p.sock' })).host).toBe('unix:///p.sock');
  });
});

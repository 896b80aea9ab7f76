import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import loadBalancer from '../../src/load-balancer/index.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-load-balancer-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const web = (number: number, weight = '1') =>
  testMember({ name: `web-${number}`, address: `10.0.0.${number}`, tags: { role: 'web', weight } });

const read = (name: string) => readFileSync(join(dir, name), 'utf8');
const eventually = <T>(check: () => T) => vi.waitFor(check, { timeout: 30_000 });

function start(nginx: {
  readonly upstream?: string;
  readonly validate?: string;
  readonly pid?: string;
}) {
  const options = {
    select: { role: 'web' },
    port: 8080,
    weight: 'weight',
    nginx: {
      file: join(dir, 'web.conf'),
      validate: 'true',
      reload: `echo reload >> ${dir}/reloads`,
      ...nginx,
    },
  };
  return TestHandler.start(loadBalancer, { options });
}

test('writes an nginx upstream, with one reload for members that join together', async () => {
  const handler = await start({ upstream: 'web' });

  await handler.join(web(2, '5'));
  await handler.join(web(1));
  await eventually(() => expect(handler.log).toEqual(['INFO nginx: 2 servers (web-1, web-2)']));

  expect(read('web.conf')).toBe(`# Written by tserf. This file is replaced when membership changes.
upstream web {
  server 10.0.0.1:8080; # web-1
  server 10.0.0.2:8080 weight=5; # web-2
}
`);
  expect(read('reloads')).toBe('reload\n');
  await handler.stop();
});

test('without an upstream, the file has only servers', async () => {
  const handler = await start({});

  await handler.join(web(1));

  await eventually(() =>
    expect(read('web.conf')).toMatch(/^#.*\nserver 10.0.0.1:8080; # web-1\n$/),
  );
  await handler.stop();
});

test('reports a failed validation as one problem until it succeeds', async () => {
  // nginx prints a timestamp and its process ID.
  const message = `"$(date '+%Y/%m/%d %H:%M:%S') [emerg] $$#$$: unknown directive in web.conf:3"`;
  const validate = `echo try >> ${dir}/tries; test ! -e ${dir}/reloads || { echo ${message}; exit 1; }`;
  const tries = () => read('tries').match(/try/g)?.length;
  const handler = await start({ validate });
  await handler.join(web(1));
  await eventually(() => expect(handler.log).toHaveLength(1));

  await handler.join(web(2));
  const problem =
    /^nginx: the validation command failed \(exit status 1\): \[emerg\] unknown directive in web.conf:3$/;
  await eventually(() => expect(handler.problem).toMatch(problem));
  for (const number of [3, 4]) {
    await handler.join(web(number));
    await eventually(() => expect(tries()).toBe(number));
  }
  expect(handler.problem).toMatch(problem);
  await eventually(() => expect(read('web.conf')).not.toContain('web-2'));

  rmSync(join(dir, 'reloads'));
  await handler.join(web(5));
  await eventually(() => expect(handler.problem).toBeUndefined());
  expect(read('web.conf')).toContain('web-2');
  await handler.stop();
});

test('needs HAProxy or nginx', async () => {
  const options = { select: {}, port: 80 };

  await expect(TestHandler.start(loadBalancer, { options })).rejects.toThrow(
    "needs 'haproxy', 'nginx' or both",
  );
});

test('reports the servers that nginx has, and that nginx has died', async () => {
  const pid = join(dir, 'nginx.pid');
  writeFileSync(pid, `${process.pid}\n`);
  const handler = await start({ pid });
  await handler.join(web(1), web(2, '0'), web(3, 'heavy'));
  const servers = [{ state: 'used' }, { state: 'excluded' }, { state: 'rejected' }];
  await eventually(async () => expect(await handler.pools()).toMatchObject({ nginx: { servers } }));

  rmSync(pid);

  expect(await handler.pools()).toMatchObject({ nginx: { state: 'down' } });
  await handler.stop();
});

test('an nginx whose reloads cannot be confirmed does not promise to follow a port', async () => {
  const pid = join(dir, 'nginx.pid');
  writeFileSync(pid, `${process.pid}\n`);
  const nginx = { file: join(dir, 'web.conf'), validate: 'true', reload: 'true', pid };
  const handler = await TestHandler.start(loadBalancer, { options: { service: 'shop', nginx } });

  await handler.join({ ...web(1), tags: { ports: 'shop:81' } });

  const servers = [{ state: 'used', reason: expect.stringContaining('cannot be confirmed') }];
  await eventually(async () => expect(await handler.pools()).toMatchObject({ nginx: { servers } }));
  expect(await handler.pools()).not.toHaveProperty('nginx.servers.0.followsPort');
  await handler.stop();
});

// @module-tag nightly
// @module-tag needs/haproxy
// Two web servers with two apps behind HAProxy, under load. See
// docs/internals/protocol/rollouts.md, "Availability".

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Haproxy } from '../../harness/haproxy.ts';
import { freePort } from '../../harness/ports.ts';
import { get } from '../../harness/traffic.ts';
import { balancer, drain, Fleet } from './fleet.ts';

const fleet = new Fleet();
const webs = ['web-1', 'web-2'];
const blogProxy = new Haproxy(fleet.path('blog'), { service: 'blog', port: 'blog' });
const oneBatch = ['-canary=0', '-batch=2'];
const brokenRule = { reload: 'false', health: 'tcp://127.0.0.1:9', health_timeout: '1s', drain };

async function startWeb(name: string): Promise<void> {
  const port = await freePort();
  const root = fleet.path(name);
  const start = `${process.execPath} blog/current/shop.mjs ${port} greeting > blog.log 2>&1`;
  const blog = {
    dir: fleet.path(name, 'blog'),
    after: `cd ${root}; kill $(cat blog.pid); ${start} & echo $! > blog.pid`,
    health: `http://127.0.0.1:${port}/`,
    health_timeout: '60s',
    healthy_for: '1s',
    drain,
  };
  await fleet.startWeb(name, {
    shop: { drain },
    apps: { blog },
    files: [{ path: '/broken', service: 'shop', ...brokenRule }],
    tags: { blog: String(port) },
  });
}

function kill(name: string, pidFile: string): void {
  const path = fleet.path(name, pidFile);
  if (existsSync(path)) process.kill(Number(readFileSync(path, 'utf8')), 'SIGKILL');
}

function releaseBlog(agent: string, version: string, ...flags: readonly string[]) {
  const source = fleet.writeRelease(version);
  return fleet.run(agent, 'deploy', 'blog', version, source, '-to=role=web', ...flags);
}

beforeAll(async () => {
  mkdirSync(fleet.path('blog'));
  await Promise.all([fleet.haproxy.start(), blogProxy.start()]);
  const handlers = [fleet.haproxy.plugin, { ...blogProxy.plugin, name: 'blog-pool' }];
  await fleet.startBalancer({ handlers });
  await Promise.all(webs.map(startWeb));
  await fleet.meet(balancer, ...webs);
  const done = await Promise.all([
    fleet.release('1.0', ...oneBatch),
    releaseBlog(balancer, 'blog-1', ...oneBatch),
  ]);
  expect(done, fleet.report(done)).toMatchObject([{ code: 0 }, { code: 0 }]);
});

afterAll(async () => {
  for (const name of webs) kill(name, 'blog.pid');
  await fleet.tearDown();
});

test('a server whose app has stopped is updated first, and the healthy one only after it recovers', () =>
  fleet.losesNoRequest(async (traffic) => {
    await traffic.excuse(async () => {
      kill('web-2', 'pid');
      await fleet.until(async () => expect((await fleet.tagsOf('web-2'))?.['down']).toBe('shop'));
    });
    const web2 = fleet.hold('web-2');

    const deploying = fleet.release('1.1');
    await web2.reached(deploying);
    expect(await fleet.answers('web-1')).toEqual(['1.0 hello']);
    web2.release();

    const done = await deploying;
    expect(done.code, fleet.report(done)).toBe(0);
    expect(await fleet.answers(...webs)).toEqual(['1.1 hello', '1.1 hello']);
    await fleet.areInService(...webs);
  }));

test('with one server drained manually, a deploy changes neither the other server nor the tag', () =>
  fleet.losesNoRequest(async (traffic) => {
    await fleet.setTags('web-2', '-set=drain=true');

    const done = await fleet.release('1.2');
    await fleet.waitForResponses(traffic, 20);

    expect(done, fleet.report(done)).toMatchObject({
      code: 1,
      result: { result: 'failed', code: 'last_serving_node' },
    });
    expect(done.result.reason).toMatch(
      /^web-1 is the last node that serves shop \(web-2 is drained\).*-allow-downtime/,
    );
    expect(await fleet.answers(...webs)).toEqual(['1.1 hello', '1.1 hello']);
    expect(await fleet.tagsOf('web-2')).toMatchObject({ drain: 'true' });
    await fleet.setTags('web-2', '-delete=drain');
    await fleet.areInService(...webs);
  }));

test('two apps are deployed at the same time, and each stays in service', () =>
  fleet.losesNoRequest(() =>
    fleet.losesNoRequest(async () => {
      const web2 = fleet.hold('web-2');
      const deploying = fleet.release('1.3');
      await web2.reached(deploying);

      // The blog's rollout does not wait for the shop's, and web-2 keeps serving the blog while its
      // shop is drained.
      const blog = await releaseBlog(balancer, 'blog-2', '-no-queue');
      expect(await fleet.tagsOf('web-2')).toMatchObject({ drain: expect.stringContaining('shop') });
      web2.release();

      const done = [await deploying, blog];
      expect(done, fleet.report(done)).toMatchObject([{ code: 0 }, { code: 0 }]);
      expect(await fleet.answers(...webs)).toEqual(['1.3 hello', '1.3 hello']);
      expect(await get(blogProxy.port)).toBe('blog-2 hello');
      await fleet.areInService(...webs);
    }, blogProxy.port),
  ));

test('a push waits for a deploy of the same service', () =>
  fleet.losesNoRequest(async () => {
    const file = fleet.path(balancer, 'new-greeting');
    writeFileSync(file, 'good morning');
    const push = ['push', file, '-path=/greeting', '-to=role=web'];
    const web2 = fleet.hold('web-2');
    const deploying = fleet.release('1.4');
    await web2.reached(deploying);

    const pushing = fleet.run('web-1', ...push);
    const impatient = await fleet.run(balancer, ...push, '-no-queue');
    expect(impatient.code).toBe(1);
    expect(impatient.result).toContain(
      '"deploy shop 1.4" by ada@example.com is ahead in the queue',
    );
    expect(await fleet.answers('web-1')).toEqual(['1.4 hello']);
    web2.release();

    const done = await Promise.all([deploying, pushing]);
    expect(done, fleet.report(done)).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect(done[1].stderr).toContain('Waiting for "deploy shop 1.4" by ada@example.com');
    expect(await fleet.answers(...webs)).toEqual(['1.4 good morning', '1.4 good morning']);
    await fleet.areInService(...webs);
  }));

test('a failed first push leaves no node drained', () =>
  fleet.losesNoRequest(async () => {
    const file = fleet.path(balancer, 'greeting');
    writeFileSync(file, 'hello');

    const done = await fleet.run(balancer, 'push', file, '-path=/broken', '-to=role=web');

    expect(done, fleet.report(done)).toMatchObject({ code: 1, result: { code: 'node_failed' } });
    await fleet.areInService(...webs);
  }));

test('with one server dead, a deploy stops and explains why, unless downtime is allowed', async () => {
  const [before] = await fleet.answers('web-1');
  await fleet.losesNoRequest(async (traffic) => {
    await traffic.excuse(async () => {
      await fleet.cutPower('web-2');
      await fleet.until(async () =>
        expect(await fleet.agent(balancer).statuses()).toMatchObject({ 'web-2': 'failed' }),
      );
    });

    const stopped = await fleet.release('2.0');

    expect(stopped.code).toBe(1);
    expect(stopped.result.reason, fleet.report(stopped)).toMatch(
      /^web-1 is the last node that serves shop \(web-2 is unreachable\).*-allow-downtime/,
    );
    expect(await fleet.answers('web-1')).toEqual([before]);
  });

  const forced = await fleet.release('2.1', '-allow-downtime');

  expect(forced.code, fleet.report(forced)).toBe(0);
  expect(forced.result.nodes).toMatchObject([
    { name: 'web-1', state: 'done' },
    { name: 'web-2', state: 'skipped' },
  ]);
  expect(await fleet.answers('web-1')).toEqual([expect.stringMatching(/^2\.1 /)]);
});

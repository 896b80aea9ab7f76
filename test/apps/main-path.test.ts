// @module-tag ci
// @module-tag needs/debian-servers
import { appendFileSync, cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { buildRelease, caddyCa, removeServers } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { Laptop, on } from '../harness/laptop.ts';
import { blocksOf } from '../harness/pages.ts';
import { killAll } from '../harness/processes.ts';
import { Visitors } from '../harness/visitors.ts';

/*
 * Follows the README from an empty server to an app on HTTPS, and then changes the app while
 * visitors use it. No request may fail. Each test builds on the previous one.
 */

/** Caddy uses its own certificate authority for this name. */
const domain = 'shop.localhost';
const soon = { withinMs: 60_000, everyMs: 500 };

const configuration = readmeBlock('# server/shop.yaml');
const [setUp = '', firstDeploy = ''] = readmeBlock('tserf setup').split('\n');

const laptop = new Laptop();
let visitors: Visitors;

beforeAll(() => Promise.all([buildRelease(), laptop.addServer('web-1')]));

afterEach(async () => {
  await visitors?.settle();
  expect(visitors?.failures.splice(0) ?? []).toEqual([]);
});

afterAll(async () => {
  await visitors?.stop();
  await killAll();
  removeServers();
  laptop.remove();
});

test("the README's two commands put an app and its worker on an empty server", async () => {
  laptop.write('server/shop.yaml', configuration);
  writeRelease();

  await laptop.run(setUp);
  await laptop.run(firstDeploy);

  expect(request('/')).toBe('1.4 no token');
  expect(takeDiary()).toEqual(['started 1.4 no token']);
  visitors = new Visitors(on('web-1', 'hostname -i'), on('web-1', `cat ${caddyCa}`), domain);
});

test('a secret reaches the app and its worker', async () => {
  laptop.write('secrets.env', 'TOKEN=sesame');

  const pages = await pagesDuring(() =>
    laptop.run('tserf secret set shop -env-file=secrets.env -new-recipients=accept'),
  );

  expect(pages).toEqual(['1.4 no token', '1.4 sesame']);
  expect(takeDiary()).toEqual(['finished 1.4 no token', 'started 1.4 sesame']);
});

test('a deploy moves the visitors once it is healthy, and lets the old release finish', async () => {
  const pages = await pagesDuring(() => laptop.run('tserf deploy shop 1.5 ./shop'));

  expect(pages).toEqual(['1.4 sesame', '1.5 sesame']);
  expect(takeDiary()).toEqual(['finished 1.4 sesame', 'started 1.5 sesame']);
});

test('a release that never passes its check reaches neither visitors nor the worker', async () => {
  writeRelease('env: { FLAW: never-healthy }\nhealth_timeout: 10s');

  const pages = await pagesDuring(async () => {
    expect(await laptop.run('tserf deploy shop 1.6 ./shop', 1)).toContain('1.5 is still serving');
  });

  expect(pages).toEqual(['1.5 sesame']);
  expect(takeDiary()).toEqual([]);
});

test('a release that fails in use gives way to the process that it replaced', async () => {
  const before = webProcesses();
  writeRelease('env: { FLAW: fails-in-use }\nhealthy_for: 1m');

  const pages = await pagesDuring(async () => {
    expect(await laptop.run('tserf deploy shop 1.7 ./shop', 1)).toContain('rolled back to 1.5');
  });

  expect(pages).toEqual(['1.5 sesame', '1.7 sesame']);
  expect(request('/')).toBe('1.5 sesame');
  expect(webProcesses()).toEqual(before);
  expect(takeDiary().at(-1)).toBe('started 1.5 sesame');
});

test('the app serves while the agent restarts, and the status agrees with the visitors', async () => {
  const pages = await pagesDuring(async () => {
    await laptop.run('ssh root@web-1 systemctl restart tserf');
    await eventually(async () => {
      const status = await laptop.run('tserf status');
      expect(status).toMatch(/^shop +1\.5 +1\/1 /m);
      expect(status).toMatch(/^shop\.worker +1\.5 +1\/1 /m);
      expect(status).toMatch(/https:\/\/shop.localhost +shop +up on web-1/);
    }, soon);
  });

  expect(pages).toEqual(['1.5 sesame']);
  expect(takeDiary()).toEqual([]);
});

test('repeating the setup applies a changed file, and then changes nothing', async () => {
  // Caddy can drop a new connection while it loads another configuration.
  await visitors.stop();
  const site = '{ service: shop, directives: respond /robots.txt welcome }';
  laptop.write('server/shop.yaml', configuration.replace(`${domain}: shop`, `${domain}: ${site}`));

  await laptop.run(setUp);

  expect(request('/robots.txt')).toBe('welcome');
  expect(request('/')).toBe('1.5 sesame');
  expect(await laptop.run(setUp)).toContain('no changes');
});

function readmeBlock(start: string): string {
  const block = blocksOf('README.md').find(({ text }) => text.startsWith(start));
  if (block === undefined) throw new Error(`README.md has no block that starts with "${start}"`);
  return block.text.replaceAll('shop.example.com', domain).replace(/(?<=root@)\S+/, 'web-1');
}

function writeRelease(settings = ''): void {
  cpSync(new URL('fixtures/shop', import.meta.url), join(laptop.dir, 'shop'), { recursive: true });
  appendFileSync(join(laptop.dir, 'shop/tserf.yaml'), settings);
}

/** Returns the distinct pages that visitors get, from before `work` until one release is left. */
async function pagesDuring(work: () => Promise<unknown>): Promise<string[]> {
  const start = visitors.pages.length;
  await untilVisited();
  await work();
  await eventually(() => expect(webProcesses()).toHaveLength(1), soon);
  await untilVisited();
  return [...new Set(visitors.pages.slice(start))];
}

function untilVisited(): Promise<void> {
  const { length } = visitors.pages;
  return eventually(() => expect(visitors.pages.length).toBeGreaterThan(length), soon);
}

/** Returns what the worker has noted since the last call. */
function takeDiary(): string[] {
  const path = '/var/lib/tserf-apps/shop/shared/diary';
  return on('web-1', `cat ${path}; : > ${path}`).split('\n').filter(Boolean);
}

function request(path: string): string {
  return on('web-1', `curl -fsS --cacert ${caddyCa} https://${domain}${path}`);
}

function webProcesses(): string[] {
  return on('web-1', "pgrep -f '^/usr/lib/tserf/node web.mjs'").split('\n');
}

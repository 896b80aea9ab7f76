import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { userInfo } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { assignPorts, type PortUser } from '../../src/deploy/app/ports.js';
import { foreignListener } from '../../src/deploy/supervised/foreign-listener.js';

const app = (name: string, given: Partial<PortUser> = {}): PortUser => ({
  name,
  entry: {},
  activePort: undefined,
  ...given,
});
const allFree = async () => true;
const usual = Number((await assignPorts([app('shop')], allFree)).get('shop'));

test('an app gets the same port whatever else the node runs', async () => {
  const others = [
    app('blog'),
    app('site', { entry: { dir: '/srv' } }),
    app('api', { entry: { port: 80 } }),
  ];
  const ports = await assignPorts([...others, app('shop')], allFree);

  expect(Object.fromEntries(ports)).toEqual({ blog: expect.any(Number), shop: usual });
});

test('a port that is in use, configured or recorded for another app is skipped', async () => {
  const others = [app('x', { entry: { port: usual + 1 } }), app('y', { activePort: usual + 2 })];
  const ports = await assignPorts([app('shop'), ...others], async (port) => port !== usual);

  expect(ports.get('shop')).toBe(usual + 3);
});

test('an app keeps an assigned port, but not one that its entry no longer has', async () => {
  const apps = [app('blog', { activePort: 23_007 }), app('shop', { activePort: 8080 })];
  const ports = await assignPorts(apps, async (port) => port !== 23_007);

  expect(Object.fromEntries(ports)).toEqual({ blog: 23_007, shop: usual });
});

test('an app keeps its ports while it runs on the spare one, and needs both to be free', async () => {
  const apps = [app('blog', { activePort: 23_507 }), app('shop')];
  const ports = await assignPorts(apps, async (port) => port !== usual + 500);

  expect(Object.fromEntries(ports)).toEqual({ blog: 23_007, shop: usual + 1 });
});

test('each port of the range is assigned once, and no other', async () => {
  const apps = Array.from({ length: 501 }, (_, index) => app(`app-${index}`));
  const ports = [...(await assignPorts(apps, allFree)).values()];

  expect(ports.sort()).toEqual(Array.from({ length: 500 }, (_, index) => 23_000 + index));
});

test('two entries cannot have the same port', () => {
  const apps = { shop: { port: 80 }, blog: { dir: '/srv', port: 80 } };

  expect(optionsSchema.safeParse({ apps }).error?.issues).toMatchObject([
    { path: ['apps', 'blog', 'port'], message: 'is already the port of shop' },
  ]);
});

test.runIf(existsSync('/proc/self/net/tcp')).each(['127.0.0.1', undefined])(
  "another user's listener on the host %s is found",
  async (host) => {
    const server = createServer().listen(0, host);
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;

    expect(await foreignListener('shop', port)).toBe(
      `a process of the user ${userInfo().username}`,
    );
    await once(server.close(), 'close');
    expect(await foreignListener('shop', port)).toBeUndefined();
  },
);

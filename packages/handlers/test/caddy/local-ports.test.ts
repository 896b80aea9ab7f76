import { expect, test } from 'vitest';
import { LocalPorts } from '../../src/caddy/local-ports.js';

const addresses = {
  '127.0.0.1': '0100007F',
  '127.0.0.2': '0200007F',
  '0.0.0.0': '00000000',
  '::': '0'.repeat(32),
  '::ffff:127.0.0.1': '0000000000000000FFFF00000100007F',
};

type Users = Partial<Record<keyof typeof addresses, string>>;

const shop = 'tserf-app-shop';
const blog = 'tserf-app-blog';

/** Each reading says who listens on the port of `shop`, by address. */
async function intruderAfter(...readings: Users[]): Promise<string | undefined> {
  const ports = new LocalPorts({}, async () =>
    Object.entries(readings.shift() ?? {}).map(([name, user]) => ({
      address: addresses[name as keyof Users],
      isWildcard: name === '::' || name === '0.0.0.0',
      port: 8000,
      user,
    })),
  );
  while (readings.length > 0) await ports.update();
  return ports.intruderOn(8000, 'shop');
}

test.each<Users>([
  { '127.0.0.1': blog },
  { '::': blog },
  { '::ffff:127.0.0.1': blog },
  { '0.0.0.0': blog, '::': shop },
])("an app that would get the site's requests is an intruder: %j", async (users) => {
  expect(await intruderAfter(users)).toBe('blog');
});

test.each<Users>([
  { '127.0.0.2': blog },
  { '127.0.0.1': shop, '::': blog },
  { '0.0.0.0': 'root', '::': blog },
])("an app can't take a site down from another address: %j", async (users) => {
  expect(await intruderAfter(users)).toBeUndefined();
});

test('an intruder counts until someone else has the port', async () => {
  expect(await intruderAfter({ '::': blog }, {})).toBe('blog');
  expect(await intruderAfter({ '::': blog }, { '::': shop })).toBeUndefined();
  expect(await intruderAfter({ '::': blog }, { '::': 'www-data' })).toBeUndefined();
});

test.each([
  [shop, undefined],
  [blog, 'blog'],
  ['tserf-app-admin', 'admin'],
])('with %s on a second port of shop, the intruder is %s', async (user, intruder) => {
  const listener = { address: addresses['::'], isWildcard: true, port: 9000, user };
  const ports = new LocalPorts({ admin: 'shop' }, async () => [listener]);

  await ports.update();

  expect(ports.intruderOn(9000, 'admin')).toBe(intruder);
});

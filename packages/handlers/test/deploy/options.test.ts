import { TestHandler } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { command } from '../../src/deploy/commands/index.js';
import deploy from '../../src/deploy/index.js';

test('two apps in one directory are refused: each would delete the releases of the other', () => {
  const apps = (shop: string, blog: string) =>
    optionsSchema.safeParse({ apps: { shop: { dir: shop }, blog: { dir: blog } } });

  expect(apps('/srv/shop', '/srv/blog').success).toBe(true);
  expect(apps('/srv/app', '/srv/app/').error?.issues).toMatchObject([
    { path: ['apps'], message: 'each app needs its own directory' },
  ]);
});

test.each([
  ['http://127.0.0.1:8080/', true],
  ['tcp://127.0.0.1:5432', true],
  ['curl -f http://127.0.0.1/', true],
  ['tcp://127.0.0.1', false],
  ['ftp://127.0.0.1', false],
  ['HTTP://127.0.0.1', false],
  ['http:/127.0.0.1', false],
])('the health check %s is valid: %s', (health, isValid) => {
  const apps = { shop: { dir: '/srv/shop', health } };

  expect(optionsSchema.safeParse({ apps }).success).toBe(isValid);
});

test.each([
  [{ keep: 3, apps: { blog: { dir: '/srv/blog' } } }, 'Unrecognized key'],
  [{ apps: { shop: { dir: '/srv/shop', run: './shop' } } }, "can have only one of 'run'"],
  [{ apps: { shop: { image: 'shop', run: '-p 80:80' } } }, "belong in 'docker_options'"],
  [{ apps: { shop: { dir: '/srv/shop', command: 'serve' } } }, "is only for apps with 'image'"],
  [{ apps: { shop: { image: 'shop', build: 'make' } } }, "only for apps with 'run' or 'dir'"],
  // These hooks would run as the agent, in a directory that the app controls.
  [{ apps: { shop: { run: './shop', before: './x' } } }, "only for apps with 'dir' or 'image'"],
  [{ apps: { shop: { run: './shop', after: './x' } } }, "only for apps with 'dir' or 'image'"],
  [{ apps: { shop: { run: './shop', log: './x' } } }, "only for apps with 'dir' or 'image'"],
  [{ apps: { My_Shop: { run: './shop' } } }, 'up to 21 lowercase letters'],
  [{ apps: { shop: { run: './shop', env: { 'A;B': 'x' } } } }, 'letters, digits and underscores'],
  [{ apps: { shop: { run: './shop', env: { DEPLOY_APP: 'x' } } } }, 'must not start with DEPLOY_'],
  [{ apps: { shop: { run: './shop', shared: ['../up'] } } }, 'a directory in the release'],
  [{ apps: { shop: { run: './shop', shared: ['/up'] } } }, 'a directory in the release'],
  [{ apps: { shop: { run: './shop', shared: ['.'] } } }, 'a directory in the release'],
  [{ apps: { shop: { run: './shop', shared: ['var', 'var/log'] } } }, 'already covered by var'],
  [{ apps: { shop: { image: 'shop', shared: ['data'] } } }, 'a directory in the container'],
  [{ apps: { shop: { image: 'localhost:5000/shop:1.7' } } }, 'must not have a tag'],
])('refuses %j', (options, message) => {
  expect(optionsSchema.safeParse(options).error?.message).toContain(message);
});

test.each(['c++', 'true', '.shop'])(
  'an app cannot be called %s, because it is a service',
  (name) => {
    const { error } = optionsSchema.safeParse({ apps: { [name]: { dir: '/srv/shop' } } });

    expect(error?.message).toContain('must have 1 to 64 letters');
  },
);

test('an app cannot be named after a subcommand, because it could not be deployed', async () => {
  const names = command.commands?.map(({ name }) => name) ?? [];
  expect(names).toContain('status');

  for (const name of names) {
    const options = { apps: { [name]: { dir: '/srv/shop' } } };
    await expect(TestHandler.start(deploy, { options }), name).rejects.toThrow('is a subcommand');
  }
});

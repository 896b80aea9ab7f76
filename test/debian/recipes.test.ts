// @module-tag nightly
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildRelease, install } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { Site, stepsOf } from './site.ts';

/*
 * Follows docs/guides/recipes.md on one server. test/docker/deploy.test.ts covers the container
 * recipe.
 */

let site: Site;
const sh = (commands: string) => site.run('web-1', commands);

beforeAll(async () => {
  await buildRelease(`${process.arch}.deb`);
  site = new Site();
  await site.add('web-1');
  await sh(install);
  for (const step of stepsOf('docs/guides/first-deploy.md', 'Create the cluster'))
    await site.follow('web-1', step);
  await eventually(() => sh('tserf members'), { withinMs: 60_000 });
}, 900_000);
afterAll(() => site.remove());

describe.each([
  { heading: 'Node.js', app: 'api', file: 'server.mjs', port: 3000, error: 'SyntaxError' },
  { heading: 'Python', app: 'hello', file: 'app.py', port: 8000, error: 'SyntaxError' },
  { heading: 'PHP-FPM', app: 'blog', file: 'public/index.php', port: 8080, error: 'Parse error' },
])('$heading', { timeout: 900_000 }, ({ heading, app, file, port, error }) => {
  const page = () => sh(`curl -fsS http://127.0.0.1:${port}/`);

  test('serves the first release', async () => {
    for (const step of stepsOf('docs/guides/recipes.md', heading)) await site.follow('web-1', step);

    expect(await page()).toBe('Hello');
  });

  test('serves the code of the next release', async () => {
    await sh(`sed -i s/Hello/Goodbye/ ${app}/${file}; tserf deploy ${app} 2 ./${app}`);

    expect(await page()).toBe('Goodbye');
  });

  test('rejects a release with a syntax error, and shows the error', async () => {
    const deploy = sh(`echo ')' >> ${app}/${file}; tserf deploy ${app} 3 ./${app}`);

    await expect(deploy).rejects.toThrow(error);
    expect(await page()).toBe('Goodbye');
  });
});

test('a PHP release that fails only at runtime is rolled back', async () => {
  const deploy = sh(`echo '<?php missing();' > blog/public/index.php; tserf deploy blog 4 ./blog`);

  await expect(deploy).rejects.toThrow(/rolled back to 2.*undefined function missing/s);
  expect(await sh('curl -fsS http://127.0.0.1:8080/')).toBe('Goodbye');
});

test('other apps cannot open the PHP-FPM socket', async () => {
  const client = 'IO::Socket::UNIX->new(shift) or die $!';
  const connect = `perl -MIO::Socket::UNIX -e '${client}' /run/tserf-apps/blog/web/php.sock`;

  await sh(`runuser -u www-data -- ${connect}`);
  await expect(sh(`runuser -u tserf-app-api -- ${connect}`)).rejects.toThrow('Permission denied');
});

// @module-tag nightly
// @module-tag needs/debian-servers
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { root } from '../../harness/pages.ts';
import { useAppServer } from './app-server.ts';

/* Two apps follow the PHP recipe behind one nginx, and `shop` attacks `blog`. */

const { sh, deploy } = useAppServer();

const recipes = readFileSync(join(root, 'docs/guides/recipes.md'), 'utf8');
const [site = ''] = /^map [^\n]+\nserver \{\n {2}listen 8080;.*?^\}/ms.exec(recipes) ?? [];
const [pool = ''] = /^\[global\].*?open_basedir.*?$/ms.exec(recipes) ?? [];
const run = 'php-fpm8.2 --nodaemonize --force-stderr --fpm-config php-fpm.conf';

beforeAll(async () => {
  const sites = `${site}\n${site.replaceAll('blog', 'shop').replace('8080', '8081')}`;
  await sh(`apt-get install -y nginx php-fpm
    cat > /etc/nginx/conf.d/apps.conf <<'END'\n${sites}\nEND
    systemctl restart nginx`);
  const files = { 'php-fpm.conf': pool, 'public/index.php': '<?php echo "Hello";', key: 'private' };
  await deploy({ run, env: { TOKEN: 'private' } }, files, 'blog');
  expect(await sh('curl -fsS http://127.0.0.1:8080/')).toBe('Hello');
});

test.each([
  ['run a script in /dev/shm', '/dev/shm/x', 'index.php'],
  ['run a script in its own release', 'x', 'index.php'],
  ["publish the other's files", '/var/lib/tserf-apps/blog/releases/1', 'key'],
])("an app that links to another's socket cannot %s", async (_what, target, path) => {
  await deploy(
    {
      build: `ln -s ${target} public`,
      run: `cp -r x /dev/shm/
        ln -s /run/tserf-apps/blog/web/php.sock $RUNTIME_DIRECTORY/
        exec sleep infinity`,
    },
    { 'x/index.php': '<?php echo getenv("TOKEN");' },
  );

  const response = await sh(`curl -isS http://127.0.0.1:8081/${path}`);

  expect(response).toMatch(/^HTTP\/1.1 40[34]/);
  expect(response).not.toContain('private');
});

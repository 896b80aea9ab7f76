// @module-tag weekly
// @module-tag needs/debian-servers
// @module-tag needs/go
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { buildRelease, caddyCa } from '../harness/debian-servers.ts';
import { RecipeServer, recipePlatform } from './recipe-server.ts';

/*
 * Follows docs/guides/recipes.md on one server. test/apps/containers/deploy.test.ts covers the container
 * recipe.
 *
 * The frameworks are real, and so are PostgreSQL and Redis. Django comes from PyPI, and Next.js,
 * Vite and Express from npm. Rails and Laravel are Debian's packages, so two things are imitated:
 * Bundler and Composer run but have nothing to download, and Laravel's project skeleton is our own.
 * The jar is a small server of our own with Spring Boot's settings, and curl stands in for the CDN.
 *
 * Release N of an app shows "code-N" from its source, and "setting-N" from its tserf.yaml.
 */

let server: RecipeServer;

beforeAll(async () => {
  await buildRelease();
  server = new RecipeServer(await recipePlatform());
  server.site.replacements
    .set('env: { ', 'env: { SETTING: setting-1, ')
    // Django's recipe has no `env`.
    .set('shared: [media]', 'shared: [media]\nenv: { SETTING: setting-1 }')
    .set('0 3 * * *', '* * * * *')
    // Deployment mode would ignore the system's gems.
    .set('BUNDLE_DEPLOYMENT', 'BUNDLE_FROZEN')
    .set('https://nodejs.org/dist/v26.15.1/node-v26.15.1-linux-x64', 'file:///root/node')
    .set('example.com: landing', 'example.com: { service: landing, directives: tls internal }')
    // The CDN's range.
    .set('198.51.100.', '127.0.100.');
  await server.start();
}, 1_800_000);
afterAll(() => server.site.remove());

describe('Django', () => {
  const sql = (query: string) =>
    server.run(`echo "${query}" | runuser -l postgres -c 'psql -At shop'`);

  testReleases('Django', 'shop', ['install', 'assets', 'uploads', 'worker']);
  testAccessLog('shop', '/admin/login/');

  test('has the superuser that was entered in the terminal', async () => {
    expect(await sql('SELECT username FROM auth_user WHERE is_superuser')).toBe('ada');
  });

  test('runs the job, with the secrets', async () => {
    expect(await sql("INSERT INTO django_session VALUES ('old', '', '2000-01-01')")).toBe(
      'INSERT 0 1',
    );

    await soon(async () => expect(await sql('SELECT count(*) FROM django_session')).toBe('0'));
  });

  test('logs the exception of a failed request', async () => {
    await expect(server.request('shop', '/storage/missing')).rejects.toThrow('error: 500');

    await untilLogged('shop', /FileNotFoundError/);
  });

  testBrokenRelease('shop', `echo ')' >> shop/wsgi.py`, /SyntaxError/);
});

describe('Rails', () => {
  testReleases('Rails', 'forum', ['install', 'assets', 'uploads']);
  testAccessLog('forum', '/up');

  test('has a console', async () => {
    const output = await server.run(
      `echo 'puts ActiveStorage::Blob.first.download' | tserf run forum -- bin/rails console`,
    );

    expect(output).toContain('an early upload');
  });

  testBrokenRelease('forum', `echo ')' >> app/controllers/pages_controller.rb`, /SyntaxError/);
});

describe('Laravel', () => {
  testReleases('Laravel', 'crm', ['install', 'assets', 'uploads', 'worker']);
  testAccessLog('crm', '/up');

  test('gives each release its own bootstrap/cache', async () => {
    for (const version of [1, 2, 3]) {
      const routes = `/var/lib/tserf-apps/crm/releases/${version}/bootstrap/cache/routes-*.php`;
      expect(await server.run(`grep -o 'code-[0-9]' ${routes} | sort -u`)).toBe(`code-${version}`);
    }
  });

  test('runs the scheduler', () => untilLogged('crm', /No scheduled commands are ready/));

  test('passes the Authorization header on', async () => {
    expect(await server.request('crm', '/token', '--oauth2-bearer abc')).toBe('abc');
  });

  test('does not run an uploaded script', async () => {
    await upload('crm', 'index.php', '<?php echo 1;');

    expect(await server.request('crm', '/storage/index.php')).toBe('<?php echo 1;');
  });

  testGracefulStop('crm');
  testBrokenRelease(
    'crm',
    `echo '<?php missing();' > public/index.php`,
    /rolled back to 2.*undefined function missing/s,
  );

  test('applies a changed secret, and caches no secret in a release', async () => {
    await server.run('echo a-new-secret | tserf secret set crm SETTING');

    expect(await server.request('crm')).toContain('a-new-secret');
    expect(
      await server.run(
        'grep -rl database-password /var/lib/tserf-apps/crm/{releases,writable} || true',
      ),
    ).toBe('');
  });
});

describe('PHP-FPM', () => {
  testReleases('PHP-FPM', 'blog', []);
  testAccessLog('blog', '/?health', 'cat /var/log/nginx/blog.log');
  testBrokenRelease(
    'blog',
    `echo '<?php missing();' > public/index.php`,
    /rolled back to 2.*undefined function missing/s,
  );

  test('rejects a syntax error in a page that the health check does not load', async () => {
    const deploy = server.run(`echo '<?php )' > blog/public/other.php; tserf deploy blog 5 ./blog`);

    await expect(deploy).rejects.toThrow('Parse error');
  });

  test('with a secret, lets only nginx read the release', async () => {
    await server.run('echo a-secret | tserf secret set blog TOKEN -new-recipients=accept');

    await server.request('blog');
    await expect(
      server.run('runuser -u nobody -- ls /var/lib/tserf-apps/blog/control/current/'),
    ).rejects.toThrow('Permission denied');
  });

  test('lets only nginx open the socket', async () => {
    const client = 'IO::Socket::UNIX->new(shift) or die $!';
    const connect = `perl -MIO::Socket::UNIX -e '${client}' /run/tserf-apps/blog/web/php.sock`;

    await server.run(`runuser -u www-data -- ${connect}`);
    await expect(server.run(`runuser -u nobody -- ${connect}`)).rejects.toThrow(
      'Permission denied',
    );
  });
});

describe('Next.js', () => {
  testReleases('Next.js', 'store', ['assets']);

  test('regenerates a page and saves it, without a write error', async () => {
    const startMs = Date.now();
    const renderedMs = (html: string) => Number(/rendered-(\d+)/.exec(html)?.[1]);
    const saved =
      "find /var/lib/tserf-apps/store/releases/2/.next/ -name '*.html' -exec grep -ho 'rendered-[0-9]*' {} + | sort -r";

    await soon(async () => {
      expect(renderedMs(await server.request('store'))).toBeGreaterThan(startMs);
      expect(renderedMs(await server.run(saved))).toBeGreaterThan(startMs);
    });
    await expectNoWriteError('store');
  });
});

describe('Node.js', () => {
  testReleases('Node.js', 'api', []);
  testGracefulStop('api');
  testBrokenRelease('api', `echo ')' >> server.js`, /SyntaxError/);
});

describe('A newer runtime', () => {
  test('is used by every command of the app', async () => {
    await server.run(`mkdir -p node/bin node/lib
      cp /opt/newest-node node/bin/node
      cp -r /opt/fixtures/npm/node_modules node/lib
      ln -s ../lib/node_modules/npm/bin/npm-cli.js node/bin/npm
      tar -c node | gzip -1 > node.tar.gz`);
    const version = await server.run('/opt/newest-node --version');
    expect(await server.run('node --version')).not.toBe(version);

    await server.follow('A newer runtime', 'chat');
    await server.run('tserf run chat -job=version');

    expect(await server.request('chat')).toBe(version);
    expect(await server.run('tserf run chat -- node --version')).toContain(version);
    for (const name of ['install', 'build', 'migrate', 'data/job'])
      expect(await server.run(`cat /var/lib/tserf-apps/chat/releases/1/${name}.txt`), name).toBe(
        version,
      );
  });
});

describe('A static site', () => {
  const visit = (path: string, options = '') =>
    server.run(`curl -sS --include --path-as-is --cacert ${caddyCa} ${options} \\
      --resolve landing.example.com:443:127.0.0.1 https://landing.example.com${path}`);

  beforeAll(freePort80);

  test('is served over HTTPS, with its index for any route', async () => {
    await server.follow('A static site', 'landing');

    await soon(async () => expect(await visit('/')).toContain('code-1.js'));
    expect(await visit('/users/7')).toMatch(/^HTTP\/2 200.*code-1.js/s);
  });

  test('lets browsers keep only the assets that exist', async () => {
    expect(await visit('/')).toContain('cache-control: no-cache');
    expect(await visit('/assets/code-1.js')).toMatch(/immutable.*start\(\);/s);
    const missing = await visit('/assets/code-2.js');
    expect(missing).toContain('HTTP/2 404');
    expect(missing).not.toContain('immutable');
  });

  test('publishes nothing outside dist', async () => {
    for (const path of ['/tserf.yaml', '/Caddyfile', '/.env', '/../Caddyfile'])
      expect(await visit(path), path).toContain('code-1.js');
  });

  test('serves a new release, and still the assets of the old one', async () => {
    const etag = /etag: (\S+)/.exec(await visit('/'))?.[1] ?? expect.fail('no ETag');

    await server.run(`cd landing
      mv dist/assets/code-1.js dist/assets/code-2.js
      sed -i s/code-1/code-2/ dist/index.html
      tserf deploy landing 2 ./`);

    expect(await visit('/', `-H 'If-None-Match: ${etag}'`)).toContain('code-2.js');
    expect(await visit('/assets/code-1.js')).toContain('start();');
  });

  test("cannot publish the server's TLS keys through a link", async () => {
    const key = caddyCa.replace('.crt', '.key');
    expect(await server.run(`runuser -u caddy -- cat ${key}`)).toContain('PRIVATE KEY');

    await server.run(`cd landing
      ln -s /var/lib/caddy dist/caddy
      ln -s /etc/os-release dist/public
      tserf deploy landing 3 ./`);

    expect(await visit('/public')).toContain('Debian');
    expect(await visit(key.replace('/var/lib', ''))).not.toContain('PRIVATE KEY');
  });
});

describe('A single binary', () => {
  test('is served, without its source', async () => {
    await server.follow('A single binary', 'links');

    expect(await server.request('links')).toBe('a binary');
    expect(await server.run('ls /var/lib/tserf-apps/links/releases/1')).toBe('server\ntserf.yaml');
  });
});

describe('A jar', () => {
  test('is served, with a limited heap', async () => {
    await server.follow('A jar', 'billing');

    // Some garbage collectors don't count their spare space.
    expect(Number(await server.request('billing'))).toBeCloseTo(512, -2);
  });
});

describe('Behind a CDN', () => {
  const visitFrom = (address: string) =>
    server.run(`curl -sS --include --interface ${address} \\
      -H 'Host: news.example.com' -H 'X-Forwarded-Proto: https' http://127.0.0.1/`);

  beforeAll(freePort80);

  test('the app believes the CDN that a request was HTTPS, and nobody else', async () => {
    await server.follow('Behind a CDN', 'news');

    await soon(async () => expect(await visitFrom('198.51.100.7')).toContain('the news'));
    expect(await visitFrom('127.0.200.7')).toContain('Location: https://news.example.com/');
  });

  test('a deploy whose health check lacks the header says so', async () => {
    await server.run(`sed -i 's|^health:.*|health: /up\\nhealth_timeout: 5s|' news/tserf.yaml`);

    await expect(server.run('tserf deploy news 2 ./news')).rejects.toThrow(
      'the app needs X-Forwarded-Proto: https',
    );
  });
});

/** The PHP-FPM recipe leaves nginx on the port that Caddy needs. */
async function freePort80(): Promise<void> {
  await server.run('! systemctl is-active nginx || systemctl stop nginx');
}

type Feature = 'install' | 'assets' | 'uploads' | 'worker';

/** Deploys three releases, and rolls back to the second. */
function testReleases(heading: string, app: string, features: readonly Feature[]): void {
  const pages = new Map<number, string>();

  async function expectRelease(version: number): Promise<void> {
    pages.set(version, await server.request(app));
    expect(pages.get(version)).toContain(`code-${version} setting-${version}`);
    if (features.includes('assets'))
      expect(await stylesheetOf(version)).toContain(`code-${version}`);
  }

  function stylesheetOf(version: number): Promise<string> {
    const link = /href="([^"]+\.css)/.exec(pages.get(version) ?? '')?.[1] ?? expect.fail('no link');
    return server.request(app, new URL(link, 'http://localhost').pathname);
  }

  function deploy(version: number): Promise<string> {
    return server.run(`cd ${app}
      grep -rlIE '\\b(code|setting)-[0-9]\\b' . | xargs sed -i -E 's/\\b(code|setting)-[0-9]\\b/\\1-${version}/'
      tserf deploy ${app} ${version} ./`);
  }

  test('serves the first release', async () => {
    await server.follow(heading, app);

    await expectRelease(1);
    if (features.includes('uploads')) await upload(app, 'early.txt', 'an early upload');
  });

  test('serves the code and settings of each new release', async () => {
    for (const version of [2, 3]) {
      const output = await deploy(version);
      if (features.includes('install')) expect(output).toContain('because env.SETTING changed');
      await expectRelease(version);
    }
  });

  if (features.includes('assets'))
    test('keeps hashed assets for one more release', async () => {
      expect(await stylesheetOf(2)).toContain('code-2');
      await expect(stylesheetOf(1)).rejects.toThrow('error: 404');
    });

  if (features.includes('install'))
    test('reuses its dependencies for a release with the same settings', async () => {
      expect(await server.run(`tserf deploy ${app} 3.1 ./${app}`)).toContain("skipped 'install'");

      await expectRelease(3);
    });

  test('brings the old code and settings back with a rollback', async () => {
    await server.run(`tserf deploy rollback ${app} 2`);

    await expectRelease(2);
  });

  if (features.includes('uploads'))
    test('keeps uploads across releases', async () => {
      expect(await server.request(app, '/storage/early.txt')).toBe('an early upload');
    });

  if (features.includes('worker'))
    test('lets the worker read an upload', async () => {
      await upload(app, 'late.txt', 'a late upload');

      await untilLogged(app, /worker.*code-2 has read.*a late upload/s);
    });

  test('writes only where it may, and leaves its release intact', async () => {
    await expectNoWriteError(app);
    expect(await server.run(`tserf deploy status ${app} -verify`)).toContain('in sync');
  });
}

function testAccessLog(app: string, healthPath: string, readLog = `tserf logs ${app}`): void {
  test('logs visits, but no health checks', async () => {
    await server.request(app, healthPath);
    await server.request(app, '/?visit');

    await soon(async () => expect(await server.run(readLog)).toContain('/?visit'));
    expect((await server.run(readLog)).split(/[\s"]/)).not.toContain(healthPath);
  });
}

function testGracefulStop(app: string): void {
  test('finishes a slow request during a restart', async () => {
    await server.run(`${await server.curl(app, '/slow')} --no-buffer > ${app}.response &
      timeout 30 sh -c 'until [ -s ${app}.response ]; do sleep 0.1; done'
      tserf deploy restart ${app}
      wait $!`);

    expect(await server.run(`cat ${app}.response`)).toBe('started finished');
  });
}

function testBrokenRelease(app: string, damage: string, error: RegExp): void {
  test('rejects a broken release, and shows its error', async () => {
    await expect(server.run(`cd ${app}; ${damage}; tserf deploy ${app} 4 ./`)).rejects.toThrow(
      error,
    );

    expect(await server.request(app)).toContain('code-2 setting-2');
  });
}

async function upload(app: string, name: string, content: string): Promise<void> {
  await server.request(app, '/upload', `--form 'file=@-;filename=${name}' <<< '${content}'`);
}

async function expectNoWriteError(app: string): Promise<void> {
  const output = await server.run(
    `journalctl --quiet --output=cat --unit='tserf-app-run-*@${app}.service'`,
  );
  expect(output).not.toBe('');
  expect(output).not.toMatch(/EROFS|EACCES|read-only|permission denied|not permitted/i);
}

function untilLogged(app: string, pattern: RegExp): Promise<void> {
  return soon(async () => expect(await server.run(`tserf logs ${app}`)).toMatch(pattern));
}

/** Waits long enough for a job that runs every minute. */
function soon(check: () => Promise<void>): Promise<void> {
  return vi.waitFor(check, { timeout: 150_000, interval: 2_000 });
}

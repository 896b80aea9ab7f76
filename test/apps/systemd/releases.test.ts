// @module-tag nightly
// @module-tag needs/debian-servers
import { describe, expect, test } from 'vitest';
import { docker } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { shop, soon, useAppServer } from './app-server.ts';

const { sh, deploy, pidOf, container } = useAppServer();

const current = `${shop}/control/current`;
const idle = 'exec sleep infinity';

describe('writable, assets and shared', () => {
  const definition = {
    build: `mkdir -p .next/static public/assets
      for dir in .next/static public/assets; do
        echo $DEPLOY_VERSION | tee $dir/app-$DEPLOY_VERSION.js $dir/manifest.json
      done
      touch public/assets/.sprockets-manifest-$DEPLOY_VERSION.json ~/download
      echo 'require("dependency")' > .next/page.js`,
    run: `/usr/lib/tserf/node .next/page.js
      echo $DEPLOY_VERSION | tee -a .next/page.html bootstrap/cache/starts storage/app/starts
      cat bootstrap/cache/../app.php bootstrap/cache/../../storage/app/seed
      if touch bootstrap/new; then exit 1; fi
      ${idle}`,
    writable: ['.next', 'bootstrap/cache', 'storage'],
    assets: ['.next/static', 'public/assets'],
    shared: ['storage/app'],
  };
  const files = {
    'node_modules/dependency/index.js': '',
    'bootstrap/app.php': '',
    'storage/app/seed': '',
  };

  test("assets stay for one more release, and the new release's files win", async () => {
    for (let count = 0; count < 3; count += 1) await deploy(definition, files);

    for (const dir of definition.assets) {
      expect(await sh(`ls ${current}/${dir}/`)).toBe('app-2.js\napp-3.js\nmanifest.json');
      expect(await sh(`cat ${current}/${dir}/manifest.json`)).toBe('3');
    }
    expect(await sh(`cd ${current}/public/assets; ls .sprockets*`)).toBe(
      '.sprockets-manifest-3.json',
    );
  });

  test('a rollback returns to the writable directories of its release, and keeps the data', async () => {
    await sh('tserf deploy rollback shop 2; tserf deploy status -verify shop');

    expect(await sh(`cat ${current}/bootstrap/cache/starts`)).toBe('2\n2');
    expect(await sh(`cat ${current}/storage/app/starts`)).toBe('1\n2\n3\n2');
  });

  test('other users can read neither the data nor the writable directories', async () => {
    for (const path of ['bootstrap/cache/starts', 'storage/app/starts'])
      await expect(sh(`runuser -u nobody -- cat ${current}/${path}`)).rejects.toThrow('denied');
  });

  test("the build's cache is apart from the data", async () => {
    expect(await sh(`ls -A ${shop}/cache`)).toBe('download');
    expect(await sh(`ls -A ${shop}/shared`)).toBe('storage');
  });

  test('a lost writable directory is reported and rebuilt', async () => {
    await sh(`rm -r ${shop}/writable/2`);

    await expect(sh('tserf deploy status -verify shop')).rejects.toThrow('.next/ is missing');
    await sh('tserf deploy shop 2; tserf deploy status -verify shop');

    expect(await sh(`ls ${shop}/writable`)).toBe('1\n2\n3');
  });

  test('a link cannot make another release writable', async () => {
    const hostile = { run: idle, build: 'ln -s ../2 tmp', writable: ['tmp'] };

    await expect(deploy(hostile)).rejects.toThrow('cannot make tmp writable');
  });
});

describe('an app that keeps uploads in a writable directory, and has a secret', () => {
  const blog = '/var/lib/tserf-apps/blog';
  const definition = {
    install: { run: 'mkdir deps; echo "$TOKEN" > deps/config', inputs: [] },
    build: 'echo "$TOKEN" > config; mkdir storage; echo > storage/built',
    run: `cat config deps/config; mkdir -p storage/logs; echo > storage/logs/app; ${idle}`,
    writable: ['storage'],
  };
  const read = (user: string, path: string) =>
    sh(`runuser -u ${user} -- cat ${blog}/${path}`).catch(() => 'denied');
  const upload = (text: string) =>
    sh(
      `runuser -u tserf-app-blog -- sh -c 'printf ${text} > ${blog}/control/current/storage/1.jpg'`,
    );
  const setAside = () => sh(`cd ${blog}/writable; grep -r '' __set-aside-* | sed 's/.*Z//' | sort`);
  const setOptions = (options: string) =>
    sh(`sed -i -E 's/"blog":\\{.*"drain"/"blog":{${options}"drain"/' /etc/tserf/apps.yaml
      systemctl reload tserf`);

  test('its first secret makes its releases and dependencies private', async () => {
    const first = await deploy(definition, {}, 'blog');
    expect(await read('nobody', 'control/current/config')).toBe('');

    const output = await sh(`tserf secret grant blog -new-recipients=accept
      echo hunter2 | tserf secret set blog TOKEN 2>&1`);
    await sh('tserf deploy status -verify blog; tserf deploy blog secret ./release -reinstall');

    expect(output).toContain("'readable_by'");
    expect(await read('tserf-app-blog', 'control/current/deps/config')).toBe('hunter2');
    for (const path of [`${first}/config`, 'secret/config', '__install-*-2/deps/config'])
      expect(await read('nobody', `releases/${path}`)).toBe('denied');
  });

  test("a group in 'readable_by' can read them, and an unknown one changes nothing", async () => {
    await setOptions('"readable_by":"www-data",');
    await sh('tserf deploy restart blog; tserf deploy status -verify blog');
    await setOptions('"readable_by":"typo",');
    await expect(sh('tserf deploy restart blog')).rejects.toThrow(/group typo.*must exist/);

    expect(await read('www-data', 'control/current/deps/config')).toBe('hunter2');
    expect(await read('www-data', 'control/run.web')).toBe('denied');
    expect(await read('nobody', 'control/current/config')).toBe('denied');
    await setOptions('"keep":2,');
    await sh('tserf deploy restart blog');
    expect(await read('www-data', 'control/current/config')).toBe('denied');
  });

  test('the uploads are named, and survive pruning, a repair and the removal', async () => {
    await upload('first');
    expect(await sh('tserf deploy blog a ./release')).toContain('leaves storage/1.jpg (5 bytes)');
    await eventually(() => sh('tserf deploy status blog | grep "5 bytes.*writable/secret"'), soon);
    await sh('tserf deploy blog b ./release');
    await eventually(() => sh('tserf deploy status blog | grep "5 bytes.*__set-aside"'), soon);

    await upload('second');
    await sh(`rm ${blog}/releases/b/config; tserf deploy blog b`);
    await upload('third');
    // A release of an earlier tserf has only its inventory.
    await sh(`rm ${blog}/control/switched.b`);
    expect(await sh('tserf deploy remove blog -yes')).toContain(`${blog}/writable`);

    expect((await setAside()).split('\n')).toEqual(
      ['first', 'second', 'third'].map((text) => `/storage/1.jpg:${text}`),
    );
    expect(await sh(`ls ${blog}/releases`)).toBe('');
    await sh(`tserf deploy remove blog -yes -delete-data; test ! -e ${blog}`);
  });
});

test('a Procfile is refused with a definition that can be deployed as it is', async () => {
  await sh(`mkdir heroku; cd heroku
    echo 'print("hello"); import time; time.sleep(600)' > app.py
    printf 'web: python3 app.py\\nrelease: echo "done: 1" > ~/migrated\\n' > Procfile`);

  await sh(`tserf deploy blog heroku ./heroku 2>&1 | sed '1,/^$/d' > definition
    mv definition heroku/tserf.yaml
    tserf deploy blog heroku ./heroku`);

  expect(await sh('cat /var/lib/tserf-apps/blog/shared/migrated')).toBe('done: 1');
  expect(await sh('tserf logs blog')).toContain('hello');
});

test.for([
  ['npm was not found: install it', { run: idle, build: 'npm ci' }],
  ["raise 'command_timeout'", { run: idle, build: idle, command_timeout: '5s' }],
  ["list the directory in 'writable'", { run: 'touch app.db' }],
  ['must stay in the foreground', { run: 'sleep infinity &' }],
  [
    'it listens on port 3000',
    { run: 'python3 -m http.server 3000', health: '/', health_timeout: '8s' },
  ],
] as const)('a failed deploy says "%s"', async ([remedy, definition]) => {
  await expect(deploy(definition, {}, 'blog')).rejects.toThrow(remedy);
});

test('a deploy names a file in a shared directory that it has not replaced', async () => {
  await deploy({ run: idle, shared: ['data'] }, { 'data/seed': 'old' }, 'blog');

  expect(await sh('echo new > release/data/seed; tserf deploy blog seeded ./release')).toContain(
    'did not replace data/seed',
  );
});

test('the status of an app that hangs says how to restart it', async () => {
  const health = { http: '/', every: '1s', timeout: '1s' };
  await deploy({ run: 'exec python3 -m http.server $PORT', health }, {}, 'blog');

  await sh('systemctl kill --signal=STOP tserf-app-run-web@blog');

  await eventually(async () => {
    expect(await sh('! tserf deploy status blog')).toContain('run "tserf deploy restart blog"');
  }, soon);
  await sh('systemctl kill --signal=CONT tserf-app-run-web@blog');
});

test('a repair that fails leaves the damaged release in place', async () => {
  const version = await deploy({ run: idle, build: 'mkdir ~/once' }, { file: 'intact' });
  await sh(`echo damaged > ${current}/file`);

  await expect(sh(`tserf deploy shop ${version}`)).rejects.toThrow('File exists');

  expect(await sh(`cat ${current}/file`)).toBe('damaged');
});

test('the running app can reach a build neither through /proc nor through its cache', async () => {
  await deploy({
    run: `until [ -s ~/pid ]; do sleep 0.1; done
      touch /proc/$(cat ~/pid)/cwd/planted ${shop}/cache/planted || true
      touch ~/tried; ${idle}`,
  });

  await deploy({
    run: idle,
    build: 'echo $$ > ../../shared/pid; until [ -e ../../shared/tried ]; do sleep 0.1; done',
  });

  expect(await sh(`find ${shop} -name planted`)).toBe('');
});

test('a build that runs out of memory is killed instead of the larger app', async () => {
  const hold = (mib: number) =>
    `python3 -c 'import time; data = b"x" * (${mib} << 20); print("holding", flush=True); time.sleep(600)'`;
  await deploy({ run: `exec ${hold(600)}` });
  await eventually(() => sh('journalctl -u tserf-app-run-web@shop | grep holding'), soon);
  const pid = await pidOf('web');
  docker('update', '--memory=1100m', '--memory-swap=1100m', container());

  await expect(deploy({ run: idle, build: `echo nice $(nice); ${hold(550)}` })).rejects.toThrow(
    /\(out of memory\).*nice 10/s,
  );

  expect(await pidOf('web')).toBe(pid);
});

test('a purge sets aside what the app has written, and deletes what its build has', async () => {
  const version = await deploy({
    build: 'mkdir -p storage/cache; echo secret > storage/cache/config',
    run: `echo photo > storage/1.jpg; ${idle}`,
    writable: ['storage'],
  });
  await eventually(() => sh(`cat ${current}/storage/1.jpg`), soon);

  expect(await sh('dpkg --purge tserf')).toContain(`${shop}/writable`);

  expect(await sh(`ls ${shop}`)).toBe('shared\nwritable');
  expect(await sh(`cd ${shop}/writable/__set-aside-${version}-*; find . -mindepth 1`)).toBe(
    './storage\n./storage/1.jpg',
  );
});

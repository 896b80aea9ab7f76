// @module-tag nightly
// @module-tag needs/debian-servers
import { expect, test } from 'vitest';
import { sendToRootScript } from '../../harness/debian-servers.ts';
import { eventually } from '../../harness/eventually.ts';
import { shop, useAppServer } from './app-server.ts';

/* Restores that differ from the guide, on one server. Each test builds on the previous one. */

const { sh, deploy, container } = useAppServer();
const patiently = { withinMs: 240_000, everyMs: 1_000 };

const definition = {
  install: { run: 'mkdir deps; touch deps/lib', inputs: [] },
  run: 'cat deps/lib; echo "$DEPLOY_VERSION $TOKEN" > data/started; exec python3 -m http.server $PORT',
  health: '/',
  shared: ['data'],
  writable: ['tmp'],
};

const backUp = (paths: string) => sh(`cd /; tar -cf /root/backup.tar ${paths} || test $? = 1`);

/** Leaves no trace of the app, and gives its user's ID to somebody else. */
async function restore(first = ''): Promise<void> {
  await sh(`systemctl stop tserf
    uid=$(id -u tserf-app-shop)
    printf 'app destroy shop' | tserf-control
    useradd --system --uid $uid stranger$uid
    rm -r /var/lib/tserf
    tar -xf /root/backup.tar -C /
    ${first}
    systemctl start tserf`);
}

async function expectRunning(version: string): Promise<void> {
  await eventually(async () => {
    await sh('tserf status; tserf deploy status shop');
    expect(await sh('curl -fsS 127.0.0.1:8000/data/started')).toBe(`${version} swordfish`);
  }, patiently);
}

test('a server keeps its name and its state when its host name changes', async () => {
  const version = await deploy({ run: 'sleep infinity' }, {}, 'blog');

  await sh('hostname renamed; systemctl restart tserf');

  await eventually(() => sh(`tserf deploy status blog | grep 'web-1 *${version}'`), patiently);
  await sh('tserf init; test ! -e /var/lib/tserf/renamed; hostname web-1');
});

test('an app that has had no secrets can be deployed after data_dir is lost', async () => {
  await sh('systemctl stop tserf; rm -r /var/lib/tserf/web-1; tserf init; systemctl start tserf');
  await eventually(() => sh('tserf members'), patiently);

  await deploy({ run: 'sleep infinity' }, {}, 'blog');

  await sh('tserf deploy remove blog -delete-data -yes');
});

test('a data_dir from before the first secret does not start the app without it', async () => {
  const first = await deploy(definition);
  await backUp('var/lib/tserf');
  await sh('echo swordfish > token; tserf secret grant shop -new-recipients=accept');
  await sh('tserf secret set shop TOKEN < token');
  await expectRunning(first);

  await sh(`systemctl stop tserf; rm -r /var/lib/tserf; tar -xf /root/backup.tar -C /
    systemctl start tserf`);

  await eventually(() => sh('tserf status | grep lost-secrets'), patiently);
  await expect(deploy(definition)).rejects.toThrow('data_dir is from before they were set');
  expect(await sh('curl -fsS 127.0.0.1:8000/data/started')).toBe(`${first} swordfish`);
  await sh('tserf secret set shop TOKEN < token');
  await expectRunning(await deploy(definition));
});

test("an app comes back from a copy of its whole directory, with another user's ID", async () => {
  const first = await deploy(definition);
  const second = await deploy(definition);
  await sh(`cd ${shop}/shared/data
    runuser -u tserf-app-shop -- sh -c 'touch one; ln one two; ln -s /etc/shadow file; ln -s /etc dir'`);
  await backUp('var/lib/tserf var/lib/tserf-apps');

  await restore();

  await expectRunning(second);
  expect(await sh(`find /etc ${shop}/shared -user tserf-app-shop -printf '%f\\n' | sort`)).toBe(
    ['data', 'dir', 'file', 'one', 'shared', 'started', 'two'].join('\n'),
  );
  await sh(`tserf deploy rollback shop ${first}`);
  await expectRunning(first);
});

test('an app that is being rebuilt says so, and one that lacks a program names it', async () => {
  await sh('ln -s /usr/bin/python3 /usr/local/bin/java');
  const version = await deploy({
    ...definition,
    build: 'while test -e data/held; do sleep 0.2; done',
    run: definition.run.replace('python3', 'java'),
    health_timeout: '1h',
  });
  // After a clean stop, the agent doesn't verify the release.
  await sh('systemctl stop tserf');
  await backUp(`var/lib/tserf ${shop}/shared`);

  await restore(`rm /usr/local/bin/java; touch ${shop}/shared/data/held`);

  const shows = (command: string, pattern: RegExp) =>
    eventually(async () => expect(await sh(`! ${command}`)).toMatch(pattern), patiently);
  await shows('tserf status', /^shop .* building on web-1$/m);
  await sh(`rm ${shop}/shared/data/held`);
  await shows('tserf status', /behind: shop lacks .*; java was not found: install it/);
  expect(await sh('! tserf deploy status shop')).toContain('| /bin/sh: 1: exec: java: not found');

  await sh('ln -s /usr/bin/python3 /usr/local/bin/java');
  await eventually(() => sh(`tserf deploy shop ${version}`), patiently);
  await expectRunning(version);
});

test('root gives away no file that has a hard link outside the directory', async () => {
  await sh(`cp /etc/shadow /var/lib/precious; cd ${shop}
    chown -hR root shared; ln /var/lib/precious shared/data/link`);

  expect(sendToRootScript(container(), 'app add shop')).toMatch(/hard link elsewhere.*exit 1/s);
  await sh(`rm ${shop}/shared/data/link`);
  expect(sendToRootScript(container(), 'app add shop')).toBe('exit 0');

  expect(await sh(`stat -c %U /var/lib/precious ${shop}/shared/data`)).toBe('root\ntserf-app-shop');
});

test.for(['build', 'run'] as const)(
  "a backup from the middle of a deploy's %s restores the last committed release",
  async (phase) => {
    const committed = await deploy(definition);
    const hold = 'touch data/held; while test -e data/held; do sleep 0.2; done';
    const command = phase === 'run' ? `${hold}; ${definition.run}` : hold;
    const deploying = deploy({ ...definition, [phase]: command });
    await eventually(() => sh(`test -e ${shop}/shared/data/held`), patiently);
    await backUp(`--exclude=held var/lib/tserf ${shop}/shared`);
    await sh(`rm ${shop}/shared/data/held`);
    await deploying;

    // A coordinator gives up once it has been away for longer than its leases last.
    await restore(
      `sed -i 's/"savedMs": *[0-9]*/"savedMs":0/' /var/lib/tserf/*/deploy/rollouts/running/*`,
    );

    await expectRunning(committed);
  },
);

test('under another name, the node reports its unused state and lost secrets, and deploys nothing', async () => {
  const version = await deploy(definition);
  await backUp(`var/lib/tserf ${shop}/shared`);

  await restore("echo 'node_name: other' > /etc/tserf/name.yaml");

  await eventually(async () => {
    const status = await sh('! tserf status');
    expect(status).toMatch(/unused-state.*\/var\/lib\/tserf\/web-1 is not used/);
    expect(status).toMatch(/lost-secrets.*shop has data from an earlier deploy/);
  }, patiently);
  await expect(deploy(definition)).rejects.toThrow('no record of whether it had secrets');

  await sh(`systemctl stop tserf; rm -r /etc/tserf/name.yaml /var/lib/tserf/other
    systemctl start tserf`);
  await expectRunning(version);
});

test('without data_dir, the app runs again once its secrets are set', async () => {
  await backUp(`var/lib/tserf/keyring ${shop}/shared`);
  await restore('rm ~/.config/tserf/recipients');
  await eventually(() => sh('tserf status | grep lost-secrets'), patiently);

  await sh('tserf secret set shop TOKEN -new-recipients=accept < token');

  await expectRunning(await deploy(definition));
});

test('restored data can be deleted before the app has a user', async () => {
  await restore();

  await eventually(() => sh('tserf members'), patiently);
  await sh(`tserf deploy remove shop -delete-data -yes; test ! -e ${shop}`);
});

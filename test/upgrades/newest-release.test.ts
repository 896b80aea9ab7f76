// @module-tag nightly
// @module-tag needs/debian-servers
// @module-tag needs/history
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { on } from '../harness/laptop.ts';
import { signRelease } from '../harness/release-key.ts';
import {
  newestReleasedCommit,
  releasedClone,
  releasedPackage,
  thisClone,
} from '../harness/released.ts';
import {
  patiently,
  processesOn,
  pushedPath,
  reportsOf,
  ShopCluster,
  statusExitCode,
  type Tserf,
  untilServed,
  untilVersions,
  withVisitors,
} from './shop-cluster.ts';

/*
 * Follows docs/guides/upgrading.md: a cluster goes from the newest released commit to this build and
 * back, first by package and then with `tserf deploy`. The tests build on each other.
 */

const hosts = ['web-1', 'web-2'];
const cluster = new ShopCluster();
const { laptop } = cluster;
const released = await releasedClone(newestReleasedCommit);
const clones = { old: released, new: thisClone };
const oldVersion = released.version;
const newVersion = thisClone.version;
const oldTserf = cluster.cli(released);
const newTserf = cluster.cli(thisClone);
const files = { oldDeb: '', newDeb: '', oldArchive: '', newArchive: '' };

/** What the shop should be serving. */
const shop = { version: '1', token: 'first' };
let deploys = 1;

const pidOf = (host: string) => on(host, 'systemctl show -P MainPID tserf');
const untilShopIsServed = () => untilServed(shop.version, shop.token, hosts);

/** Installs a package by hand, as the guide does. */
async function aptInstall(host: string, path: string, exitCode = 0): Promise<string> {
  await laptop.run(`ssh root@${host} 'cat > /tmp/tserf.deb' < ${path}`);
  const command = 'apt install --yes --reinstall --allow-downgrades /tmp/tserf.deb';
  return laptop.run(`ssh root@${host} ${command}`, exitCode);
}

/** Changes the shop's release and secret, and the pushed file. */
async function changeEverything(tserf: Tserf): Promise<void> {
  shop.version = `${++deploys}`;
  await tserf(`deploy shop ${shop.version} app`);
  await untilShopIsServed();

  shop.token = `token-${deploys}`;
  await cluster.setToken(tserf, shop.token);
  await untilShopIsServed();

  await cluster.push(tserf, `motd ${deploys}`);
  for (const host of hosts) expect(on(host, `cat ${pushedPath}`)).toBe(`motd ${deploys}`);
}

async function rollBack(tserf: Tserf, version: string): Promise<void> {
  await tserf(`deploy rollback shop ${version}`);
  shop.version = version;
  await untilShopIsServed();
}

/** Checks that `change` gives the nodes these versions, and that nobody notices anything else. */
function changesOnlyVersions(versions: readonly string[], change: () => Promise<unknown>) {
  return withVisitors(async () => {
    const reports = await eventually(() => reportsOf(oldTserf), patiently);
    const processes = processesOn(hosts);

    await change();

    for (const host of hosts) await untilVersions(cluster.cli(thisClone, host), versions);
    for (const host of hosts) {
      const tserf = cluster.cli(released, host);
      await eventually(async () => expect(await reportsOf(tserf)).toEqual(reports), patiently);
    }
    expect(processesOn(hosts)).toEqual(processes);
  });
}

/** Copies the app, with a `tserf.yaml` that must keep running, although it couldn't be deployed again. */
function appThatIsNowRefused(): string {
  const dir = join(laptop.dir, 'old-app');
  const file = join(dir, 'tserf.yaml');
  cpSync(join(laptop.dir, 'app'), dir, { recursive: true });
  const text = readFileSync(file, 'utf8').replace('run: date', 'timezone: EST, run: date');
  writeFileSync(file, `${text}env: { CITY: Zürich }\n`, 'latin1');
  return dir;
}

/** Gives a server an option that no version knows, until the end of the test. */
function addUnknownOption(host: string): void {
  on(host, "echo 'unknown_option: 5s' | install -o tserf /dev/stdin /etc/tserf/unknown.yaml");
  onTestFinished(() => void on(host, 'rm /etc/tserf/unknown.yaml'));
}

beforeAll(async () => {
  expect(newVersion, 'each released commit has its own version').not.toBe(oldVersion);
  const name = `tserf-${process.arch}`;
  files.oldDeb = await releasedPackage(released, 'deb');
  files.oldArchive = await releasedPackage(released, 'tar.gz');
  files.newArchive = join(await buildRelease(`${process.arch}.tar.gz`), `${name}.tar.gz`);
  files.newDeb = join(await buildRelease(), `${name}.deb`);
  await cluster.addServers(...hosts);
  await oldTserf(
    'setup ssh://root@web-1 ssh://root@web-2 -config=server -install=caddy -trust-domain=production',
  );
  await cluster.setToken(oldTserf, shop.token);
  await oldTserf('deploy shop 1 app');
  await oldTserf(`deploy admin 1 ${appThatIsNowRefused()}`);
  await oldTserf('deploy stop admin');
  await cluster.push(oldTserf, 'motd 1');
  await untilShopIsServed();
}, 1_800_000);

afterAll(() => cluster.remove());

describe('by package', () => {
  test('tserf setup upgrades one node, and the status shows both versions', async () => {
    await changesOnlyVersions([newVersion, oldVersion], () =>
      newTserf('setup ssh://root@web-1 -config=server'),
    );

    for (const tserf of [oldTserf, newTserf])
      expect(await tserf('status', statusExitCode)).toContain(
        `${newVersion} on web-1\n${oldVersion} on web-2`,
      );
  });

  test.for([
    ['new', 'new'],
    ['old', 'old'],
    ['old', 'new'],
    ['new', 'old'],
  ] as const)('the %s command line works through the %s node', ([cli, node]) =>
    withVisitors(async () => {
      const tserf = cluster.cli(clones[cli], node === 'new' ? 'web-1' : 'web-2');

      // The previous test has signed the stop, the secret and this release.
      const previous = `${deploys}`;
      expect(await tserf('deploy admin 2 app', 1)).toContain('-start');
      await tserf('deploy start admin');
      for (const host of hosts) expect(processesOn([host]).join()).toContain('admin');
      await changeEverything(tserf);
      await rollBack(tserf, previous);
      await tserf('deploy stop admin');
      expect(processesOn(hosts).join()).not.toContain('admin');

      expect(await tserf('exec -- hostname < /dev/null')).toMatch(/^(?=.*\| web-1)(?=.*\| web-2)/s);
      expect(await tserf('run shop -- printenv DEPLOY_VERSION < /dev/null')).toContain(
        `\n${previous}\n`,
      );
      expect(await tserf('logs shop')).toMatch(/^(?=.*web-1.*listening)(?=.*web-2.*listening)/s);
      expect(await tserf('history')).toContain(`deploy shop ${deploys} `);
    }),
  );

  test('apt upgrades the other node', () =>
    changesOnlyVersions([newVersion, newVersion], () => aptInstall('web-2', files.newDeb)));

  test('a downgrade that rejects the configuration changes nothing', async () => {
    addUnknownOption('web-2');
    const pid = pidOf('web-2');

    const output = await aptInstall('web-2', files.oldDeb, 100);

    expect(output).toContain(`tserf ${oldVersion} rejects the configuration`);
    expect(pidOf('web-2')).toBe(pid);
    expect(on('web-2', 'tserf version')).toContain(newVersion);
  });

  test('a downgrade, node by node, keeps what the new version has stored', async () => {
    await withVisitors(async () => {
      await newTserf('deploy admin 2 app -start');
      await newTserf('deploy stop admin');
      await changeEverything(newTserf);
      await changeEverything(newTserf);
      await cluster.revokeBob(newTserf);
    });

    await changesOnlyVersions([newVersion, oldVersion], () => aptInstall('web-2', files.oldDeb));
    await changesOnlyVersions([oldVersion, oldVersion], () =>
      newTserf(`setup ssh://root@web-1 -config=server -package=${files.oldDeb}`),
    );
  });

  test('the old version goes on from there', () =>
    withVisitors(async () => {
      expect(await oldTserf('deploy shop 0 app -identity=bob', 1)).toContain('revoked');
      expect(await oldTserf('deploy admin 3 app', 1)).toContain('-start');

      await rollBack(oldTserf, `${deploys - 1}`);
      await changeEverything(oldTserf);
      await oldTserf('deploy start admin');
    }));
});

describe('with tserf deploy', () => {
  /** Deploys `admin` again and again until `work` has finished. */
  async function whileDeploying(work: Promise<unknown>): Promise<void> {
    let isWorking = true;
    const deploying = async () => {
      for (let count = 1; isWorking; count += 1)
        await deployUnlessRestarting(`${deploys}.${count}`);
    };
    const both = [work.finally(() => (isWorking = false)), deploying()];
    // After a failure, the other must not go on into the next test.
    await Promise.allSettled(both);
    await Promise.all(both);
  }

  /** An agent that is restarting cannot start a deploy, but one that has started must succeed. */
  async function deployUnlessRestarting(version: string): Promise<void> {
    const running = laptop.start(
      `${thisClone.tserf} deploy admin ${version} app -rpc-addr=ssh://root@web-2`,
    );
    const code = await running.exited;
    const hasStarted = running.stdout.includes(`admin ${version}: 2 nodes`);
    if (!hasStarted && /connection refused|connection reset|client closed/.test(running.stdout))
      return;
    expect(code, running.stdout).toBe(0);
  }

  /** Like `changesOnlyVersions`, for a change that shows in the reports. */
  function keepsShopRunning(versions: readonly string[], change: () => Promise<unknown>) {
    return withVisitors(async () => {
      const processes = processesOn(hosts, 'shop');

      await change();

      for (const host of hosts) await untilVersions(cluster.cli(thisClone, host), versions);
      await untilShopIsServed();
      expect(processesOn(hosts, 'shop')).toEqual(processes);
    });
  }

  async function isRefusedForConfiguration(line: string): Promise<void> {
    for (const host of hosts) addUnknownOption(host);
    const pids = hosts.map(pidOf);

    const output = await newTserf(line, 1);

    expect(output).toContain('unknown_option');
    expect(output).not.toContain('-allow-downtime');
    expect(hosts.map(pidOf)).toEqual(pids);
  }

  const upgrade = () => `deploy tserf ${newVersion} ${files.newArchive}`;
  const rollback = `deploy rollback tserf ${oldVersion}`;

  beforeAll(async () => {
    await oldTserf('setup -self-managed ssh://root@web-1 ssh://root@web-2');
    await oldTserf(`deploy tserf ${oldVersion} ${files.oldArchive}`);
  });

  test('one node is upgraded, and then the other, while deploys go on', async () => {
    await keepsShopRunning([oldVersion, newVersion], () => oldTserf(`${upgrade()} -to name=web-2`));
    await withVisitors(() => changeEverything(newTserf));

    await keepsShopRunning([newVersion, newVersion], () => whileDeploying(newTserf(upgrade())));
    await withVisitors(() => changeEverything(newTserf));
  });

  test('a rollback that rejects the configuration leaves every agent alone', () =>
    isRefusedForConfiguration(rollback));

  test('a rollback returns to the old version, while deploys go on', async () => {
    await keepsShopRunning([oldVersion, oldVersion], () => whileDeploying(newTserf(rollback)));

    await withVisitors(() => rollBack(oldTserf, `${deploys - 1}`));
  });

  test('a package has the deployed agent check the configuration', async () => {
    addUnknownOption('web-2');

    expect(await aptInstall('web-2', files.newDeb, 100)).toContain(`tserf ${oldVersion} rejects`);
  });

  test("a package no longer changes the agent's version", async () => {
    await keepsShopRunning([oldVersion, oldVersion], () =>
      newTserf('setup ssh://root@web-1 ssh://root@web-2 -config=server'),
    );

    for (const host of hosts) expect(on(host, 'tserf version')).toContain(newVersion);
  });

  test('a restart with an invalid configuration leaves every agent alone', () =>
    isRefusedForConfiguration('deploy restart tserf'));
});

describe('with the installer, on a server without dpkg', () => {
  const host = 'bare';

  const install = (name: keyof typeof clones, exitCode = 0) =>
    laptop.run(
      `ssh root@${host} TSERF_URL=file:///root/${name} TSERF_RELEASE_KEY=${name}/key.pem sh ${name}/install.sh`,
      exitCode,
    );

  beforeAll(async () => {
    await cluster.addServers(host);
    on(host, 'mv /usr/bin/dpkg /root');
    for (const name of ['old', 'new'] as const) {
      cpSync(dirname(files[`${name}Archive`]), join(laptop.dir, name), { recursive: true });
      laptop.write(`${name}/key.pem`, signRelease(join(laptop.dir, name)));
      await laptop.run(`sh -c 'tar -c ${name} | ssh root@${host} tar -x'`);
    }
    await install('old');
  });

  test('an upgrade that rejects the configuration changes nothing', async () => {
    addUnknownOption(host);
    const pid = pidOf(host);

    expect(await install('new', 1)).toContain(`tserf ${newVersion} rejects the configuration`);

    expect(pidOf(host)).toBe(pid);
    expect(on(host, 'tserf version')).toContain(oldVersion);
  });

  test.for(['new', 'old'] as const)('the %s version replaces the other', async (name) => {
    const pid = pidOf(host);

    await install(name);

    expect(pidOf(host)).not.toBe(pid);
    expect(on(host, 'tserf version && tserf members')).toMatch(
      new RegExp(`${clones[name].version}.*${host} .* alive`, 's'),
    );
  });
});

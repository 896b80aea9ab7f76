// @module-tag nightly
// @module-tag needs/debian-servers
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  buildRelease,
  install,
  removeServers,
  serviceGuide,
  startServer,
  untilBooted,
} from '../harness/debian-servers.ts';
import { inside, membersOf } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { run } from '../harness/processes.ts';
import { buildNextRelease, nextOption, nextVersion, novelty, thisVersion } from './next-release.ts';

/*
 * Follows docs/guides/upgrading.md: a cluster goes from this build to the next minor release and
 * back, first by package and then with `tserf deploy`, while an app is being deployed.
 */

const withApt = `with-apt-${process.pid}`;
const withInstaller = `with-installer-${process.pid}`;
const withTarball = `with-tarball-${process.pid}`;
const servers = [withApt, withInstaller, withTarball];

const patiently = { withinMs: 120_000, everyMs: 1_000 };
const distOf = (version: string) => (version === nextVersion ? '/dist/next' : '/dist');

/** Runs a command without blocking, and resolves to its exit code and all of its output. */
async function attempt(server: string, command: string) {
  const { code, stdout } = await run('docker', [
    'exec',
    server,
    'sh',
    '-ec',
    `exec 2>&1; ${command}`,
  ]);
  return { code, output: stdout };
}

async function succeeds(server: string, command: string): Promise<string> {
  const { code, output } = await attempt(server, command);
  expect(code, `${command} on ${server}:\n${output}`).toBe(0);
  return output;
}

async function fails(server: string, command: string): Promise<string> {
  const { code, output } = await attempt(server, command);
  expect(code, `${command} on ${server}:\n${output}`).not.toBe(0);
  return output;
}

function installCommand(server: string, version: string): string {
  const dist = distOf(version);
  return server === withApt
    ? `apt install --yes --reinstall --allow-downgrades ${dist}/tserf-${process.arch}.deb`
    : `TSERF_URL=file://${dist} TSERF_RELEASE_KEY=${dist}/test-key.pem sh /usr/lib/tserf/install.sh`;
}

const deployAgents = (version: string) =>
  `tserf deploy tserf ${version} ${distOf(version)}/tserf-${process.arch}.tar.gz`;

const pidOf = (server: string) => inside(server, 'systemctl show -P MainPID tserf');

/** Returns the version of tserf on each server, as one agent knows it. */
function versionsOn(server: string): (string | undefined)[] {
  const { nodes } = JSON.parse(inside(server, 'tserf status -format=json || true'));
  return servers.map(
    (each) => nodes.find(({ name }: { name: string }) => name === each)?.tserf_version,
  );
}

async function untilAllSee(versions: readonly string[]): Promise<void> {
  for (const server of servers)
    await eventually(() => {
      expect(membersOf(server)).toEqual(servers.map((name) => `${name} alive`));
      expect(versionsOn(server)).toEqual(versions);
    }, patiently);
}

let deploys = 0;

const deployCommand = (version: string) =>
  `cd $(mktemp -d); echo ${version} > version; tserf deploy shop ${version} .`;

/** Deploys the app through a server's CLI and agent, and checks that every server has it. */
async function deployShop(through: string, version = `v${++deploys}`): Promise<void> {
  await succeeds(through, deployCommand(version));
  await untilAllRun(version);
}

/** An agent that is restarting cannot start a deploy, but one that has started must succeed. */
async function deployUnlessRestarting(through: string): Promise<void> {
  const version = `v${++deploys}`;
  const { code, output } = await attempt(through, deployCommand(version));
  const hasStarted = output.includes(`shop ${version}: ${servers.length} nodes`);
  if (!hasStarted && /connection refused|connection reset|client closed/.test(output)) return;
  expect(code, output).toBe(0);
  expect(hasStarted, output).toBe(true);
  await untilAllRun(version);
}

async function untilAllRun(version: string): Promise<void> {
  for (const server of servers)
    await eventually(
      () => expect(inside(server, 'cat /srv/shop/current/version')).toBe(version),
      patiently,
    );
}

/** Deploys the app again and again until `work` has finished. */
async function whileDeploying(deploy: () => Promise<void>, work: Promise<unknown>): Promise<void> {
  let isWorking = true;
  const deploying = async () => {
    while (isWorking) await deploy();
  };
  const both = [work.finally(() => (isWorking = false)), deploying()];
  // After a failure, the other must not go on into the next test.
  await Promise.allSettled(both);
  await Promise.all(both);
}

/** Installs a version on one server after another, and deploys through old and new agents. */
async function installEverywhere(from: string, to: string): Promise<void> {
  const versions = servers.map(() => from);
  for (const [index, server] of servers.entries()) {
    const other = servers[(index + 1) % servers.length] ?? '';
    const installing = succeeds(server, `${installCommand(server, to)}; tserf members`);
    await whileDeploying(() => deployShop(other), installing);
    versions[index] = to;
    await untilAllSee(versions);
    await deployShop(server);
  }
}

beforeAll(async () => {
  await buildNextRelease(await buildRelease(process.arch));
  for (const server of servers) startServer(server, [`--hostname=${server}`]);
  for (const server of servers) await untilBooted(server);
  // Without dpkg, the installer falls back to the tarball.
  inside(withTarball, 'mv /usr/bin/dpkg /root');
  for (const server of servers) inside(server, install);
  inside(withApt, "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519");
  const key = inside(withApt, 'tar -cC ~ .ssh | base64 -w 0');
  const invitation = /echo (\S+)/.exec(inside(withApt, 'tserf init -trust-domain test'))?.[1];
  for (const server of servers.slice(1))
    inside(server, `echo ${key} | base64 -d | tar -xC ~; echo ${invitation} | tserf init -join`);
  for (const server of servers)
    await succeeds(
      server,
      `install -d -o tserf /srv/shop
      cat > /etc/tserf/shop.yaml <<'END'
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      apps:
        shop: { dir: /srv/shop, health: { command: test -s version }, healthy_for: 1s }
END
      systemctl restart tserf`,
    );
  await untilAllSee(servers.map(() => thisVersion));
  await deployShop(withApt);
}, 1_800_000);
afterAll(removeServers);

describe('by package', { timeout: 1_800_000 }, () => {
  test('a rolling upgrade fails no deploy', () => installEverywhere(thisVersion, nextVersion));

  test.for(servers)(
    'a downgrade that rejects the configuration changes nothing on %s',
    async (server) => {
      inside(server, `echo '${nextOption}' > /etc/tserf/next.yaml`);
      onTestFinished(() => void inside(server, 'rm /etc/tserf/next.yaml'));
      const pid = pidOf(server);

      const output = await fails(server, installCommand(server, thisVersion));

      expect(output).toContain(`tserf ${thisVersion} rejects the configuration`);
      expect(output).toContain('next_option');
      expect(pidOf(server)).toBe(pid);
      // The next boot would run these files.
      expect(inside(server, 'tserf config check /etc/tserf && tserf version')).toContain(
        nextVersion,
      );
    },
  );

  test('a rolling downgrade fails no deploy, and keeps the history', async () => {
    await installEverywhere(nextVersion, thisVersion);

    const history = inside(withApt, 'tserf history');
    for (let count = 1; count <= deploys; count += 1) expect(history).toContain(`shop v${count} `);
  });
});

describe('with tserf deploy', { timeout: 1_800_000 }, () => {
  const pushOption = (line: string) =>
    succeeds(
      withApt,
      `cd; echo '${line}' > next.yaml; tserf push next.yaml -path=/etc/tserf/next.yaml`,
    );
  const savedHistory = () =>
    inside(withTarball, `cat /var/lib/tserf/${withTarball}/deploy/rollouts/history.json`);
  const rollback = `tserf deploy rollback tserf ${thisVersion}`;

  beforeAll(async () => {
    const [prepare = ''] = serviceGuide('Change all nodes');
    // These servers have no sshd, so each sets itself up through a stand-in for ssh.
    for (const server of servers)
      await succeeds(
        server,
        `mkdir /root/bin; echo 'for last; do :; done; exec sh -c "$last"' > /root/bin/ssh
        chmod +x /root/bin/ssh; export PATH=/root/bin:$PATH TSERF_RPC_ADDR=ssh://self
        ${prepare.replace(/ssh:.*/, 'ssh://self')}`,
      );
    await untilAllSee(servers.map(() => thisVersion));
    await succeeds(withApt, deployAgents(thisVersion));
  }, 1_800_000);

  test('an upgrade of one node shows in the status', async () => {
    await succeeds(withApt, `${deployAgents(nextVersion)} -to name=${withTarball}`);

    await untilAllSee([thisVersion, thisVersion, nextVersion]);
    expect((await attempt(withApt, 'tserf status')).output).toContain(
      `${nextVersion} on ${withTarball}\n${thisVersion} on ${withApt}, ${withInstaller}`,
    );
  });

  test('a result that only the next release knows hinders neither deploys nor the history', async () => {
    await deployShop(withTarball, novelty.version);
    expect(savedHistory()).toContain(novelty.result);

    await deployShop(withApt);
    expect((await attempt(withApt, 'tserf history')).output).toContain(`shop ${novelty.version} `);
  });

  test('an upgrade fails no deploy', async () => {
    await whileDeploying(
      () => deployUnlessRestarting(withInstaller),
      succeeds(withApt, deployAgents(nextVersion)),
    );

    await untilAllSee(servers.map(() => nextVersion));
  });

  test('a rollback that rejects the configuration leaves every agent alone', async () => {
    await pushOption(nextOption);
    const pids = servers.map(pidOf);

    const output = await fails(withApt, rollback);

    expect(output).toContain('next_option');
    expect(output).not.toContain('-allow-downtime');
    expect(servers.map(pidOf)).toEqual(pids);
    await deployShop(withApt);
  });

  test('the package is installed even if only the deployed agent accepts the configuration', async () => {
    await succeeds(withApt, installCommand(withApt, thisVersion));

    await untilAllSee(servers.map(() => nextVersion));
  });

  test('a rollback without the new option fails no deploy', async () => {
    await pushOption('tags: {}');

    await whileDeploying(() => deployUnlessRestarting(withInstaller), succeeds(withApt, rollback));

    await untilAllSee(servers.map(() => thisVersion));
  });

  test('a downgraded agent keeps what the next release has recorded', async () => {
    await deployShop(withTarball);

    expect(savedHistory()).toContain(novelty.result);
    expect(savedHistory()).toContain('nextField');
  });

  test('a restart with an invalid configuration leaves the agent alone', async () => {
    inside(withTarball, `runuser -u tserf -- sh -c "echo '${nextOption}' > /etc/tserf/typo.yaml"`);
    const pid = pidOf(withTarball);

    const output = await fails(withApt, `tserf deploy restart tserf -to name=${withTarball}`);

    expect(output).toContain('next_option');
    expect(pidOf(withTarball)).toBe(pid);
  });
});

// `-self-managed`. See docs/guides/service.md, "Change all nodes".
import { existsSync } from 'node:fs';
import { appendFile, lchown, lstat, mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type KeptFiles, readFileOnDisk } from '@tserf/agent/experimental';
import { untrustedPart } from '@tserf/agent/installation';
import { replaceFile } from '@tserf/agent/plugin';
import { systemConfigDir } from '@tserf/command/signing';
import { asUser, type ServiceUser } from '../init/service-user.js';
import { packagedTserf, run } from './programs.js';
import { type ConfigFile, selfManagedDropIn, selfManagedFile } from './protocol.js';

const releasesDir = '/opt/tserf';
const deployedTserf = `${releasesDir}/current/tserf`;
const unitsFile = '/etc/tserf-control/units';

const dropIn = `# Written by "tserf setup -self-managed".
[Service]
ExecStart=
ExecStart=${deployedTserf} agent -config-dir=${systemConfigDir} -rpc-socket=/run/tserf/rpc.sock
`;

/** Passes if the agent has found another member, or if the cluster has no other node. */
const health = `test $(tserf members -status=alive | wc -l) -gt 1 || test $(tserf status -format=json | grep -c '"alive":') = 1`;

const yaml = `# Written by "tserf setup -self-managed". Lets operators push this agent's configuration and deploy its upgrades.
handlers:
  - use: "@tserf/handlers/config-push"
    with:
      files:
        - path: ${systemConfigDir}/*.yaml
          validate: ${deployedTserf} config check -strict -with={} ${systemConfigDir}
          reload: tserf unit restart tserf
          health:
            command: ${health}
            timeout: 20s
  - use: "@tserf/handlers/deploy"
    with:
      apps:
        tserf:
          dir: ${releasesDir}
          # Refuses a version that rejects this node's configuration or state.
          before: ./tserf config check -strict ${systemConfigDir}
          # Checks again, because "before" runs neither for a restart nor when a change is undone.
          after: ./tserf config check -strict ${systemConfigDir} && tserf unit restart tserf
          health:
            command: ${health}
            timeout: 20s
`;

export const selfManagedConfig: ConfigFile = {
  name: selfManagedFile,
  base64: Buffer.from(yaml).toString('base64'),
  isExecutable: false,
};

/** The executable that the service starts, once its link is in place. Root must not run it. */
export const agentExecutable = () =>
  existsSync(selfManagedDropIn) && existsSync(deployedTserf) ? deployedTserf : packagedTserf;

/** Lets the agent replace its executable and its configuration, and restart itself. Idempotent. */
export async function allowSelfManagement(user: ServiceUser, kept: KeptFiles): Promise<void> {
  const units = await readFile(unitsFile, 'utf8');
  if (!/^tserf$/m.test(units))
    await appendFile(unitsFile, units.endsWith('\n') ? 'tserf\n' : '\ntserf\n');
  await mkdir(releasesDir, { recursive: true });
  await handOver(releasesDir, user);
  await handOver(systemConfigDir, user);
  await asUser(user, async () => {
    if (!(await readdir(releasesDir)).includes('current'))
      await symlink(dirname(packagedTserf), dirname(deployedTserf));
  });
  await mkdir(dirname(selfManagedDropIn), { recursive: true });
  await kept.beforeChange(selfManagedDropIn, await readFileOnDisk(selfManagedDropIn), [dropIn]);
  await replaceFile(selfManagedDropIn, dropIn, 0o644);
  run(['systemctl', 'daemon-reload']);
}

/** Unlike `chown -R`, this never enters a directory that the agent can already change. */
async function handOver(path: string, user: ServiceUser): Promise<void> {
  if ((await lstat(path)).isDirectory() && untrustedPart(path) === undefined)
    for (const name of await readdir(path)) await handOver(join(path, name), user);
  await lchown(path, user.uid, user.gid);
}

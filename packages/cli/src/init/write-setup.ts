import { existsSync } from 'node:fs';
import { chmod, chown, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { readSettings } from '@tserf/agent';
import { KeptFiles, readFileOnDisk } from '@tserf/agent/experimental';
import { untrustedPart } from '@tserf/agent/installation';
import { CommandError } from '@tserf/command';
import { systemErrorText } from '@tserf/core/internal';
import type { Invitation } from './invitation.js';
import { createKeyring } from './keyring.js';
import type { OwnAddress } from './own-address.js';
import { asUser, serviceUser } from './service-user.js';

/** The OS packages copy this file into the service's configuration directory. */
const packagedConfig = '/usr/lib/tserf/agent.yaml';

/** The `StateDirectory` of the service. */
export const serviceState = '/var/lib/tserf';

export const pushPlugin = '@tserf/handlers/config-push';

/** Other configuration files can add their own `files` to this entry. */
const pushYaml = `# Written by "tserf init". With this plugin, an admin can replace operators and revoked_keys with "tserf push".
handlers:
  - use: "${pushPlugin}"
    # Other files that this node accepts, here or in another file with the same "use":
    # with:
    #   files:
    #     - { path: /etc/shop/settings.json }
`;

/** Reads a file. Resolves to undefined if it is unreadable. */
export const textOf = (path: string) => readFile(path, 'utf8').catch(() => undefined);

/**
 * Whether a file is still the packaged default configuration, apart from the key that the installer
 * adds to keep local users out.
 */
export async function isPackaged(path: string): Promise<boolean> {
  const packaged = await textOf(packagedConfig);
  const text = await textOf(path);
  return packaged !== undefined && text?.replace(/^encrypt_key: .*\n/m, '') === packaged;
}

/**
 * Writes a new member's files and returns their names. Writes nothing if that would overwrite a
 * user's edits. The fourth argument holds the settings already in the directory.
 *
 * @param note Tells the user where a keyring that was in the way has been kept.
 * @throws {CommandError}
 */
export async function writeSetup(
  dir: string,
  invitation: Invitation,
  own: OwnAddress,
  { handlers = [] }: Awaited<ReturnType<typeof readSettings>> = {},
  note: (text: string) => void,
): Promise<string[]> {
  const user = serviceUser(dir);
  // Refuse a directory that another user can modify, because root calls chown in it and would
  // follow any symlinks that the user had planted.
  const unsafe = user && untrustedPart(dir);
  if (unsafe)
    throw new CommandError(
      `a user other than root can modify ${unsafe}, so nothing was written (move ${dir} elsewhere)`,
    );
  const state = user ? serviceState : dir;
  const isLinked = (name: string) => user !== undefined && !name.endsWith('.yaml');
  // `agent.yaml` is written last, because its presence marks the directory as set up.
  const files = new Map([
    ['operators', invitation.trust.operators],
    ['revoked_keys', invitation.trust.revokedKeys ?? ''],
    ['config-push.yaml', pushYaml],
    ['agent.yaml', agentYaml(invitation, own, dir, state)],
  ]);
  // config-push does not run on Windows, and must not be configured twice.
  if (process.platform === 'win32' || handlers.some(({ use }) => use === pushPlugin))
    files.delete('config-push.yaml');
  for (const [name, text] of files) {
    const path = join(dir, name);
    const isSame = (await textOf(path)) === text;
    // An existing trust file must still be moved to where the service can replace it.
    if (isSame && !isLinked(name)) files.delete(name);
    if (!isSame && existsSync(path) && !(await isPackaged(path)))
      throw new CommandError(
        `${path} already exists with different contents, so nothing was written (move it elsewhere, or write to another directory with -config-dir)`,
      );
  }
  try {
    const isNew = await mkdir(dir, { recursive: true, mode: 0o700 });
    if (isNew && user) await setOwnerAndMode(dir, 0, user.gid, 0o750);
    // An interrupted run leaves a keyring too, so one that exists is no reason to refuse.
    await asUser(user, async () => {
      const found = await readFileOnDisk(keyringIn(state));
      if (found !== undefined && `${found.content}` !== JSON.stringify([invitation.key]))
        await new KeptFiles({ dir: state }, note).keep(keyringIn(state), found, 'original');
    });
    await createKeyring(keyringIn(state), invitation.key, user);
    // The service replaces its trust files in response to signed commands. They get their own
    // directory, because the service must not be able to add configuration files.
    const trust = join(dir, 'trust');
    if (user)
      await mkdir(trust, { recursive: true }).then(() =>
        setOwnerAndMode(trust, 0, user.gid, 0o750),
      );
    for (const [name, text] of files) {
      const path = join(isLinked(name) ? trust : dir, name);
      // Delete the old file instead of overwriting it, because it may be world-readable.
      await rm(path, { force: true });
      await writeFile(path, text, { flag: 'wx', mode: 0o600, flush: true });
      if (user) await setOwnerAndMode(path, isLinked(name) ? user.uid : 0, user.gid, 0o640);
      if (!isLinked(name)) continue;
      await rm(join(dir, name), { force: true });
      await symlink(join('trust', name), join(dir, name));
    }
    if (user) await chown(trust, user.uid, user.gid);
  } catch (error) {
    throw new CommandError(`cannot write to ${dir}: ${systemErrorText(error)}`);
  }
  return [...files.keys(), ...(user ? [] : ['keyring'])];
}

/** The name has no `.json` suffix, so that the file is not loaded as configuration. */
const keyringIn = (state: string) => join(state, 'keyring');

async function setOwnerAndMode(
  path: string,
  uid: number,
  gid: number,
  mode: number,
): Promise<void> {
  await chown(path, uid, gid);
  await chmod(path, mode);
}

function agentYaml(invitation: Invitation, own: OwnAddress, dir: string, state: string): string {
  const quote = JSON.stringify;
  return `# Written by "tserf init". All .yaml files in this directory are read, so tags and handlers can go in separate files.
# All options: /usr/lib/tserf/docs/reference/configuration.md

# Where the other members reach this node. Allow port 7946 between them, TCP and UDP.
${own.name ? `interface: ${quote(own.name)}` : `bind: ${quote(own.address)}`}
retry_join: ${quote(invitation.join)}

# Every machine with a key from this file can join. "tserf keys rotate" replaces the key on all members.
keyring_file: ${quote(keyringIn(state))}

# Who may sign commands, such as deploys.
trust_domain: ${quote(invitation.name)}
operators: ${quote(join(dir, 'operators'))}
revoked_keys: ${quote(join(dir, 'revoked_keys'))}

# Other users of this machine may inspect the cluster, but not change it or see the key.
rpc_anonymous: read

# Other members may neither read the log of this agent, nor stop it by claiming its name.
disable_log_sharing: true
disable_name_resolution: true

# These two settings make the node rejoin its cluster after a restart.
snapshot_path: ${quote(join(state, 'snapshot'))}
rejoin_after_leave: true
`;
}

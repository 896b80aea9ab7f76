import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { homedir, hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { errorText } from '@tserf/core/internal';
import type { Io } from '../output/io.js';
import { isSshAddress, parseSshAddress } from '../ssh/address.js';
import { runOpenSsh } from './openssh.js';

/** Where ssh looks for keys when logging in to a given host. */
export interface SshSettings {
  /**
   * The environment for OpenSSH tools, which points to the configured agent and security key
   * provider.
   */
  readonly env: Io['env'];
  /** Includes the default names, whether or not the files exist. */
  readonly identityFiles: readonly string[];
  readonly certificateFiles: readonly string[];
  readonly isIdentitiesOnly: boolean;
  /** `$HOME/.ssh`. */
  readonly dir: string;
  /** Problems that may have hidden a key. They are included in the error if no key is found. */
  readonly problems: readonly string[];
}

/** Runs `ssh -G` for the host of an `ssh://` address, or for `localhost` with any other address. */
export async function readSshSettings(
  env: Io['env'],
  address: string | undefined,
): Promise<SshSettings> {
  const home = env['HOME'] || homedir();
  const dir = join(home, '.ssh');
  const account = ownAccount();
  // ssh itself ignores $HOME. We honor it unless the address is an ssh:// address, in which case
  // the settings must match the ones that ssh logs in with.
  const followsHome = !isSshAddress(address) && home !== account.homedir;
  const config = join(dir, 'config');
  const args = [
    ...(followsHome ? ['-F', existsSync(config) ? config : 'none'] : []),
    ...(isSshAddress(address) ? parseSshAddress(address).destination : ['localhost']),
  ];
  const problems: string[] = [];
  const output = await runOpenSsh('ssh', ['-G', ...args], { env }).catch((error) => {
    problems.push(`cannot read the SSH configuration: ${errorText(error)}`);
    return '';
  });
  const settingList = (keyword: string) =>
    [...output.matchAll(new RegExp(`^${keyword} (.*?)\r?$`, 'gm'))].map(([, value = '']) => value);
  const setting = (keyword: string) => settingList(keyword)[0];
  const expand = pathExpander({
    env,
    home: followsHome ? home : account.homedir,
    alias: args.at(-1) ?? '',
    setting,
  });
  const pkcs11 = setting('pkcs11provider');
  if (pkcs11 !== undefined)
    problems.push(
      `PKCS11Provider: its keys can only sign through ssh-agent (ssh-add -s ${pkcs11})`,
    );
  const provider = setting('securitykeyprovider') ?? '$SSH_SK_PROVIDER';
  return {
    env: {
      ...env,
      SSH_AUTH_SOCK: agentSocket(setting('identityagent'), env, expand),
      SSH_SK_PROVIDER: provider.startsWith('$') ? env[provider.slice(1)] : provider,
    },
    identityFiles: settingList('identityfile').map(expand),
    certificateFiles: settingList('certificatefile').map(expand),
    isIdentitiesOnly: setting('identitiesonly') === 'yes',
    dir,
    problems,
  };
}

/** See `IdentityAgent` in ssh_config(5). */
function agentSocket(setting = 'SSH_AUTH_SOCK', env: Io['env'], expand: (path: string) => string) {
  if (setting === 'none') return undefined;
  const [, variable] = /^(?:\$|(?=SSH_AUTH_SOCK$))(\w+)$/.exec(setting) ?? [];
  return (variable === undefined ? expand(setting) : env[variable]) || undefined;
}

interface Expansion {
  readonly env: Io['env'];
  readonly home: string;
  /** The host name as the user typed it. */
  readonly alias: string;
  readonly setting: (keyword: string) => string | undefined;
}

/** `ssh -G` prints paths unexpanded. See "TOKENS" in ssh_config(5). */
function pathExpander({ env, home, alias, setting }: Expansion): (path: string) => string {
  const { uid, username } = ownAccount();
  const remote = ['hostname', 'port', 'user'].map((keyword) => setting(keyword) ?? '');
  const tokens: Readonly<Record<string, string | undefined>> = {
    '%': '%',
    C: createHash('sha1')
      .update(hostname() + remote.join(''))
      .digest('hex'),
    d: home,
    h: setting('hostname'),
    i: String(uid),
    j: setting('proxyjump') ?? '',
    k: setting('hostkeyalias') ?? alias,
    L: hostname().split('.')[0],
    l: hostname(),
    n: alias,
    p: setting('port'),
    r: setting('user'),
    u: username,
  };
  return (path) =>
    path
      .replace(/^~(?=[/\\]|$)/, '%d')
      .replace(
        /%(.)|\$\{(\w+)\}/g,
        (all, token, name) => (token ? tokens[token] : env[name]) ?? all,
      );
}

/** In a container, the user may have no entry in /etc/passwd. */
function ownAccount() {
  try {
    return userInfo();
  } catch {
    return { uid: process.getuid?.(), username: '', homedir: homedir() };
  }
}

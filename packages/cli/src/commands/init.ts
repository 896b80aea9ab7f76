import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join, resolve, sep } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import type { AgentConfig } from '@tserf/agent';
import type { CommandContext, Result } from '@tserf/command';
import {
  bool,
  CommandError,
  defineCommand,
  type FlagTable,
  formatFlag,
  list,
  showText,
  text,
} from '@tserf/command';
import { configDir } from '@tserf/command/signing';
import { errorText, joinHostPort, shellPath } from '@tserf/core/internal';
import { fingerprintOf, parseTrust, readStampedFiles } from '@tserf/signing';
import { firstOperators } from '../init/first-operators.js';
import { decodeInvitation, encodeInvitation, type Invitation } from '../init/invitation.js';
import { ownAddress } from '../init/own-address.js';
import { asUser, serviceUser } from '../init/service-user.js';
import { signNodeKey } from '../init/sign-node-key.js';
import { textOf, writeSetup } from '../init/write-setup.js';

const initFlags = {
  'trust-domain': text(
    'NAME',
    'The name of the new cluster, such as production. Each of your clusters needs its own. Default: a random one.',
  ),
  operator: list(
    'FILE',
    'Public SSH keys that get all roles. Default: your keys in ssh-agent and ~/.ssh.',
  ),
  join: bool('Join a cluster: read its invitation from standard input.', false),
  bind: text(
    'ADDR',
    'The address at which the other members reach this machine. Default: a private one; with -join, the one that leads to the cluster.',
  ),
  'config-dir': text('DIR', 'Where to write. Default: /etc/tserf for root, else ~/.config/tserf.'),
  ...formatFlag,
} satisfies FlagTable;

type Context = CommandContext<typeof initFlags>;

export const command = defineCommand({
  usage: 'init [options]',
  description: [
    'Sets up the first machine of a cluster: writes agent.yaml with a new encryption key, the file "operators" with your SSH keys, and config-push.yaml, which lets you push changes of that file. Then it prints the command that sets up each further machine.',
    "It never replaces a file that somebody has changed. On a machine that is set up, it prints that command again. For the service, it also signs the node's key for secrets with the SSH host key, each time.",
  ],
  flags: initFlags,
  // Without the argument, which may contain the key.
  explainExtra: () => 'unexpected argument (to join: echo INVITATION | tserf init -join)',
  examples: [
    ['tserf init -trust-domain production', 'Create a cluster.'],
    [
      'tserf init -operator ~/.ssh/authorized_keys',
      'Let the people who log in here sign commands.',
    ],
  ],
  check: ({ flags }) =>
    flags.join && (flags['trust-domain'] ?? flags.operator[0]) !== undefined
      ? 'with -join, the name and the operators come from the invitation'
      : undefined,
  run: (context) =>
    init(context).catch((error) => {
      throw new CommandError(errorText(error), { cause: error });
    }),
});

async function init(context: Context): Promise<Result> {
  const { flags, io } = context;
  const dir = resolve(flags['config-dir'] || configDir(io.env));
  const { readSettings, resolveConfig } = await import('@tserf/agent');
  const files = { configPaths: [dir] };
  const invited = flags.join
    ? decodeInvitation(io.onKey ? '' : await readAll(io.input))
    : undefined;
  const before = existsSync(dir) ? await readSettings(files) : undefined;
  let written: readonly string[] = [];
  if (!before?.encrypt_key && !before?.keyring_file) {
    const wanted = invited ?? (await newCluster(context, dir));
    const own = flags.bind ? { address: flags.bind } : await ownAddress(wanted.join[0]);
    // Both throw at mistakes, before anything is written.
    parseTrust(wanted.trust);
    await resolveConfig({ bind: own.address }, () => {});
    written = await writeSetup(dir, wanted, own, before);
  }
  const config = await resolveConfig(files, () => {});
  const invitation = await invitationOf(config, dir);
  const { name, key } = invitation;
  if ((invited?.key ?? key) !== key || (flags['trust-domain'] || name) !== name)
    throw new CommandError(
      `${dir} is set up for another cluster, '${name}' (to start over, move its files away)`,
    );
  const user = serviceUser(dir);
  return print(context, dir, written, invitation, user && (await signNodeKey(config, user)));
}

async function newCluster({ flags, io }: Context, dir: string): Promise<Invitation> {
  const prepared = flags.operator.length > 0 ? undefined : await textOf(join(dir, 'operators'));
  return {
    name: flags['trust-domain'] || `cluster-${randomBytes(4).toString('hex')}`,
    key: randomBytes(32).toString('base64'),
    join: [],
    trust: {
      operators: prepared ?? (await firstOperators(flags.operator, io)),
      revokedKeys: await textOf(join(dir, 'revoked_keys')),
    },
  };
}

/** The invitation follows the files, so it has the operators of today. */
async function invitationOf(config: AgentConfig, dir: string): Promise<Invitation> {
  const { operators, revokedKeys, trustDomain: name, keyringFile } = config;
  const { readKeyringFile } = await import('@tserf/agent');
  const [primary] = keyringFile ? (await readKeyringFile(keyringFile)).keys : [];
  const key = primary ? Buffer.from(primary).toString('base64') : config.encryptionKey;
  if (!key || !operators || !name || config.cluster)
    throw new CommandError(
      `${dir} was set up by hand: copy its files to further machines (docs/signed-commands.md tells how to add operators)`,
    );
  const { host, port } = config.advertise ?? config.bind;
  const isAny = host === '0.0.0.0' || host === '::';
  const own = joinHostPort(isAny ? (await ownAddress(undefined)).address : host, port);
  return {
    name,
    key,
    join: [...new Set([own, ...config.retryJoin])],
    trust: await asUser(serviceUser(dir), () => readStampedFiles({ operators, revokedKeys })),
  };
}

function print(
  context: Context,
  dir: string,
  written: readonly string[],
  about: Invitation,
  secrets: string | undefined,
): Result {
  const isService = serviceUser(dir) !== undefined;
  const start = isService ? 'systemctl restart tserf' : `tserf agent -config-dir=${shellPath(dir)}`;
  const invitation = encodeInvitation(about);
  // Other users can read the arguments of a program, but echo is a part of the shell.
  const next = `echo ${invitation} | tserf init -join${isService ? ` && ${start}` : ''}`;
  const operators = parseTrust(about.trust).signers.map(({ principals, key }) => ({
    name: principals,
    key: fingerprintOf(key),
  }));
  const lines = [
    written.length > 0
      ? `Wrote ${written.join(', ')} in ${dir}`
      : `${dir} is set up already; its files were not changed${context.flags.bind ? " (for another address, edit 'bind' in agent.yaml)" : ''}`,
    `  Cluster:  ${about.name}`,
    `  Address:  ${about.join[0]}`,
    ...operators.map(({ name, key }) => `  Operator: ${name} ${key}`),
    ...(secrets ? [`  Secrets:  ${secrets}`] : []),
    ...(written.length > 0 ? [`\nThis starts the agent with these files:\n  ${start}`] : []),
  ];
  if (!context.flags.join)
    lines.push(
      `\nRun this${isService ? ' as root' : ''} on each further machine. It contains the key of the cluster, so keep it secret:\n  ${next}`,
    );
  const json = { dir, written, operators, invitation, start, next };
  return { text: showText(lines.join('\n')), json, note: showText(windowsNotes(dir).join('\n')) };
}

/** What the setup cannot do on Windows. */
function windowsNotes(dir: string): string[] {
  if (process.platform !== 'win32') return [];
  const notes = [
    'Note: "tserf push" cannot update operators and revoked_keys on Windows. When they change, copy them to this machine.',
  ];
  const { homedir, username } = userInfo();
  if (!dir.toLowerCase().startsWith(homedir.toLowerCase() + sep))
    notes.push(
      `Warning: outside of your profile, other users may be able to read the key and change the files. To prevent that:\n  icacls ${shellPath(dir)} /inheritance:r /grant:r "${username}:(OI)(CI)F"`,
    );
  return notes;
}

import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import { dirname, isAbsolute, join, resolve, sep } from 'node:path';
import type { AgentConfig } from '@tserf/agent';
import type { CommandContext, Result } from '@tserf/command';
import {
  bool,
  CommandError,
  defineCommand,
  type FlagTable,
  formatFlag,
  list,
  printLine,
  printText,
  showText,
  showValue,
  text,
  toJson,
} from '@tserf/command';
import { configDir } from '@tserf/command/signing';
import {
  decodeText,
  docsLink,
  errorText,
  joinHostPort,
  readAtMost,
  shellPath,
  shellWord,
} from '@tserf/core/internal';
import { parseTrust, readStampedFiles, readTrustFiles } from '@tserf/signing';
import { editWarnings } from '../init/edit-warnings.js';
import { firstOperators } from '../init/first-operators.js';
import { grantsOf, grantText } from '../init/grants.js';
import {
  decodeInvitation,
  encodeInvitation,
  fitsInvitation,
  type Invitation,
  newInvitation,
} from '../init/invitation.js';
import {
  createKeyring,
  isKeyringLost,
  lostStateText,
  primaryKey,
  writeKeyring,
} from '../init/keyring.js';
import { type OwnAddress, ownAddress } from '../init/own-address.js';
import { asUser, type ServiceUser, serviceUser } from '../init/service-user.js';
import { signNodeKey } from '../init/sign-node-key.js';
import { isPackaged, serviceState, textOf, writeSetup } from '../init/write-setup.js';

const initFlags = {
  'trust-domain': text(
    'NAME',
    'The name of the new cluster, such as production. Use a different name for each cluster. Default: a random name.',
  ),
  operator: list(
    'FILE',
    'Public SSH keys to grant all roles to. Default: your keys in ssh-agent and ~/.ssh.',
  ),
  join: bool('Join an existing cluster, reading its invitation from standard input.', false),
  'dry-run': bool('With -join: only show what the invitation grants.', false),
  'replace-key': bool(
    "With -join: replace this machine's key with the key from the invitation. Use this on a member that has missed a key rotation.",
    false,
  ),
  bind: text(
    'ADDR',
    'The address at which the other members reach this machine. Default: a private address or, with -join, the local address that routes to the cluster.',
  ),
  'config-dir': text(
    'DIR',
    'Directory to write to. Default: /etc/tserf for root, otherwise ~/.config/tserf.',
  ),
  ...formatFlag,
} satisfies FlagTable;

type Context = CommandContext<typeof initFlags>;

export const command = defineCommand({
  usage: 'init [options]',
  description: [
    'Sets up the first machine of a cluster. Writes agent.yaml, a keyring with a new encryption key, an "operators" file with your SSH keys, and config-push.yaml, which lets you push changes to the operators file. Then prints the command to run on each additional machine.',
    "Edited files are never overwritten. On a machine that is already set up, the join command is printed again, with the current key and operators. With -join, a member that has lost its keyring gets the key back. When setting up the system service, every run also signs the node's secrets key with the SSH host key.",
  ],
  flags: initFlags,
  // Don't echo the argument: it may contain the key.
  explainExtra: () => 'unexpected argument (to join: echo INVITATION | tserf init -join)',
  examples: [
    ['tserf init -trust-domain=production', 'Create a cluster.'],
    [
      'tserf init -operator ~/.ssh/authorized_keys',
      'Let everyone who can log in to this account sign commands.',
    ],
  ],
  check({ flags }) {
    if (!flags.join)
      return flags['dry-run'] || flags['replace-key']
        ? '-dry-run and -replace-key need -join'
        : undefined;
    return (flags['trust-domain'] ?? flags.operator[0]) !== undefined
      ? 'with -join, the cluster name and the operators come from the invitation'
      : undefined;
  },
  run: (context) =>
    init(context).catch((error) => {
      throw new CommandError(errorText(error), { cause: error });
    }),
});

/** The settings that go into an invitation. */
const invitationSettings = [
  'trust_domain',
  'keyring_file',
  'encrypt_key',
  'operators',
  'revoked_keys',
  'bind',
  'advertise',
  'interface',
];

/** The settings that say whose key to sign, and where it is. */
const nodeKeySettings = ['node_name', 'data_dir'];

/** An invitation has the operators file, which can have 1 MB. */
const invitationLimitBytes = 4 * 1_024 ** 2;

async function readInvitation(input: AsyncIterable<Uint8Array>): Promise<string> {
  const bytes = await readAtMost(input, invitationLimitBytes);
  if (bytes === undefined) throw new CommandError('standard input is too large for an invitation');
  return decodeText(bytes, 'none');
}

async function init(context: Context): Promise<Result> {
  const { flags, io } = context;
  const dir = resolve(flags['config-dir'] || configDir(io.env));
  const user = serviceUser(dir);
  const invited = flags.join
    ? decodeInvitation(io.onKey ? '' : await readInvitation(io.input))
    : undefined;
  if (invited && flags['dry-run']) return describe(invited);

  // `readConfig` loads no plugins, which matters because this may run as root on files that the
  // service can write.
  const { readConfig, readGivenLayers, requireLiterals } = await import('@tserf/agent');
  const layers = await readGivenLayers({ configPaths: existsSync(dir) ? [dir] : [] }, 'read');
  const settingsRead = [...invitationSettings, ...(user ? nodeKeySettings : [])];
  requireLiterals(
    layers,
    settingsRead.map((key) => [key]),
    '"tserf init"',
  );
  let written = await setUp(context, dir, invited);
  const config = await readConfig({ configPaths: [dir] });
  const { trustDomain: name, keyringFile } = config;
  if (name && (invited?.name ?? (flags['trust-domain'] || name)) !== name)
    throw new CommandError(
      `${dir} is set up for another cluster, '${name}' (to start over, move its files elsewhere)`,
    );
  if (name && keyringFile && (await isKeyringLost(keyringFile, user))) {
    if (!invited) throw new CommandError(lostStateText(dirname(keyringFile)));
    await rejoin(context, config, keyringFile, invited, user);
    written = [keyringFile];
  }
  const invitation = await invitationOf(config, dir);
  if (invited && invited.key !== invitation.key)
    written = [await replaceKey(context, config, invited, user)];
  if (!invited && written.length === 0)
    for (const warning of await asUser(user, () => editWarnings(config)))
      printLine(io.stderr, showValue(warning));
  if (!invited && !config.retryJoin.every(fitsInvitation))
    printLine(
      io.stderr,
      "Warning: the invitation leaves out a provider or a reference in 'retry_join', because it can't choose code, servers or files for another machine. Add it to that machine's configuration.",
    );
  const current = { ...invitation, key: invited?.key ?? invitation.key };
  return print(context, dir, written, current, user && (await signNodeKey(config, dir, user)));
}

/** Writes a new member's files, unless the directory is already set up. Returns their names. */
async function setUp(
  context: Context,
  dir: string,
  invited: Invitation | undefined,
): Promise<readonly string[]> {
  const { readSettings, resolveConfig } = await import('@tserf/agent');
  const before = existsSync(dir) ? await readSettings({ configPaths: [dir] }) : undefined;
  const hasKey = before?.keyring_file || before?.encrypt_key;
  if (hasKey && !(await isPackaged(join(dir, 'agent.yaml')))) return [];

  const { bind } = context.flags;
  const invitation = invited ?? (await newCluster(context, dir));
  const own: OwnAddress = bind ? { address: bind } : await ownAddress(invitation.join[0]);
  // Both calls throw on invalid input, before anything is written.
  const { text } = describe(invitation);
  await resolveConfig({ bind: own.address }, () => {});
  if (invited) printText(context, `${text}\n`);
  const written = await writeSetup(dir, invitation, own, before, (note) =>
    printLine(context.io.stderr, showValue(`Note: ${note}`)),
  );
  if (own.note !== undefined) {
    const remedy = `replace the '${own.name ? 'interface' : 'bind'}' line of agent.yaml with "bind: ADDRESS"${invited ? '' : ', and run "tserf init" again'}`;
    printLine(context.io.stderr, `Note: ${own.note}. For another address, ${remedy}.`);
  }
  return written;
}

/** Describes what a machine will trust if it accepts the invitation. */
function describe({ name, join, trust }: Invitation): Result & { readonly text: string } {
  const operators = grantsOf(trust);
  const text = [
    `The invitation is for the cluster ${showValue(name)}, at ${showValue(join.join(', '))}.`,
    'If you accept it, this machine will trust commands signed by these keys. Check their fingerprints against the output of "ssh-keygen -lf KEY.pub":',
    ...operators.map((grant) => `  ${grantText(grant)}`),
  ].join('\n');
  return { text, json: toJson({ trustDomain: name, join, operators }) };
}

/**
 * Replaces this machine's key with the one in the invitation, and returns the path of the keyring
 * file. Requires `-replace-key`, because a script that replays an old invitation would otherwise
 * undo a key rotation.
 */
async function replaceKey(
  { flags }: Context,
  { keyringFile }: AgentConfig,
  { key }: Invitation,
  user: ServiceUser | undefined,
): Promise<string> {
  if (!flags['replace-key'])
    throw new CommandError(
      "the invitation's key differs from this machine's key, so nothing was changed (if the invitation is new and this machine has missed a key rotation, add -replace-key)",
    );
  if (!keyringFile)
    throw new CommandError('-replace-key requires keyring_file instead of encrypt_key');
  await writeKeyring(keyringFile, key, user);
  return keyringFile;
}

/** Gives a member that has lost its state the key from the invitation. */
async function rejoin(
  { io }: Context,
  { retryJoin }: AgentConfig,
  keyringFile: string,
  { key, join }: Invitation,
  user: ServiceUser | undefined,
): Promise<void> {
  // The service may be able to edit its configuration, so root creates no directory that it names.
  if (user && dirname(keyringFile) !== serviceState) await writeKeyring(keyringFile, key, user);
  else await createKeyring(keyringFile, key, user);
  // The first member of a cluster knew the others only from its snapshot.
  if (retryJoin.length === 0)
    printLine(
      io.stderr,
      showValue(
        `Note: this node no longer knows its members. Once the agent runs, run: tserf join ${join.map(shellWord).join(' ')}`,
      ),
    );
}

async function newCluster({ flags, io }: Context, dir: string): Promise<Invitation> {
  const prepared = flags.operator.length > 0 ? undefined : await textOf(join(dir, 'operators'));
  const operators = prepared ?? (await firstOperators(flags.operator, io));
  return newInvitation(flags['trust-domain'], operators, await textOf(join(dir, 'revoked_keys')));
}

/** Builds the invitation from the files on disk, so it carries the current key and operators. */
async function invitationOf(config: AgentConfig, dir: string): Promise<Invitation> {
  const { operators, revokedKeys, trustDomain: name } = config;
  const key = await primaryKey(config, serviceUser(dir));
  if (!key || !operators || !name || config.cluster)
    throw new CommandError(
      `${dir} was set up by hand: copy its files to the other machines (${docsLink('guides/operators.md')} explains how to add operators)`,
    );
  const files = { operators, revokedKeys };
  const trust = await asUser(serviceUser(dir), async () => {
    // Validate before renewing the stamps, which would shift the line numbers in error messages.
    parseTrust(await readTrustFiles(files), files);
    return readStampedFiles(files);
  });
  const { host, port } = config.advertise ?? config.bind;
  const isAny = host === '0.0.0.0' || host === '::';
  const own = joinHostPort(isAny ? (await ownAddress(undefined)).address : host, port);
  return {
    name,
    key,
    join: [...new Set([own, ...config.retryJoin.filter(fitsInvitation)])],
    trust,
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
  // Pipe the invitation from `echo`, which is a shell builtin, because other users can read a
  // process's arguments.
  const next = `echo ${invitation} | tserf init -join${isService ? ` && ${start}` : ''}`;
  const operators = grantsOf(about.trust);
  const isDescribed = context.flags.join && written.includes('agent.yaml');
  const lines = [
    written.length > 0
      ? `Wrote ${written.join(', ')}${written.every(isAbsolute) ? '' : ` in ${dir}`}`
      : `${dir} is already set up; its files were not changed${context.flags.bind ? " (for another address, edit 'bind' in agent.yaml)" : ''}${context.flags.operator.length > 0 ? ' (for another operator, run "tserf operators add")' : ''}`,
    `  Cluster:  ${showValue(about.name)}`,
    `  Address:  ${about.join[0]}`,
    ...(isDescribed ? [] : operators.map((grant) => `  Operator: ${grantText(grant)}`)),
    ...(secrets ? [`  Secrets:  ${secrets}`] : []),
    ...(written.length > 0 ? [`\nTo start the agent with these files:\n  ${start}`] : []),
  ];
  if (!context.flags.join)
    lines.push(
      `\nRun this${isService ? ' as root' : ''} on each additional machine. It contains the cluster key, so keep it secret:\n  ${next}`,
    );
  const json = toJson({ dir, written, operators, invitation, start, next });
  return { text: showText(lines.join('\n')), json, note: showText(windowsNotes(dir).join('\n')) };
}

/** Returns notes about the limitations of the setup on Windows. */
function windowsNotes(dir: string): string[] {
  if (process.platform !== 'win32') return [];
  const notes = [
    'Note: "tserf push" cannot update operators and revoked_keys on Windows. When they change, copy them to this machine.',
  ];
  const { homedir, username } = userInfo();
  if (!dir.toLowerCase().startsWith(homedir.toLowerCase() + sep))
    notes.push(
      `Warning: outside your profile, other users may be able to read the key and change the files. To prevent that:\n  icacls ${shellPath(dir)} /inheritance:r /grant:r "${username}:(OI)(CI)F"`,
    );
  return notes;
}

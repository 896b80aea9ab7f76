import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  checkConfigFiles,
  readGivenLayers,
  readSettings,
  requireLiterals,
  type SettingPath,
} from '@tserf/agent';
import { z } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import type { SerfMember } from '@tserf/core';
import { byCodePoint, errorText, memberSelector } from '@tserf/core/internal';
import {
  type ConfigFile,
  fileNamePattern,
  isSettingsFile,
  selfManagedFile,
} from '../setup-server/protocol.js';
import { type AgentAddresses, agentAddressesSchema } from './ports.js';

/** A file in the directory of `-config`. */
interface SourceFile extends ConfigFile {
  readonly path: string;
  /** For a file in `hosts/HOST/`, which only that server gets. */
  readonly host: string | undefined;
}

/** One server's part of that directory. */
export interface Configuration {
  readonly files: readonly ConfigFile[];
  readonly nodeName: string | undefined;
  /** What its plugins say about their options. */
  readonly notes: readonly string[];
  readonly addresses: AgentAddresses;
  readonly caddyEntries: readonly CaddyEntry[];
  /** Whether it has an app with `image` whose `where` matches the server's name and configured tags. */
  readonly hasContainers: boolean;
}

/** An entry of `handlers` for the caddy plugin. */
export interface CaddyEntry {
  /** Whether `where` limits it to some nodes. */
  readonly isConditional: boolean;
  /** Whether the user runs its Caddy, instead of `caddy.service`. */
  readonly isUserManaged: boolean;
  readonly hasHttps: boolean;
}

export const caddyPlugin = '@tserf/handlers/caddy';

const caddyOptionsSchema = z.object({
  sites: z.record(z.string(), z.unknown()).default({}),
  reload: z.unknown().optional(),
});

const deployPlugin = '@tserf/handlers/deploy';

const deployOptionsSchema = z.object({
  apps: z.record(z.string(), z.object({ image: z.unknown().optional() }).nullable()).default({}),
});

type HandlerEntry = NonNullable<Awaited<ReturnType<typeof readSettings>>['handlers']>[number];

const limits = { files: 1_000, bytes: 16 * 1024 * 1024 } as const;

/** These make a server a member, so `tserf init` writes them. */
const reservedNames = [
  'agent.yaml',
  'config-push.yaml',
  'operators',
  'revoked_keys',
  'trust',
  selfManagedFile,
];
const reservedSettings = [
  'trust_domain',
  'keyring_file',
  'encrypt_key',
  'cluster',
  'operators',
  'revoked_keys',
] as const;

/** Setup reads these itself, here or through `tserf init` on the server. */
const literalSettings = [
  'node_name',
  'data_dir',
  'advertise',
  'interface',
  ...agentAddressesSchema.keyof().options,
];

/** Reads a directory and its subdirectories, without hidden files. */
export async function readSourceFiles(dir: string): Promise<SourceFile[]> {
  const files: SourceFile[] = [];
  let bytes = 0;
  try {
    for await (const { relative, stats } of walk(dir, '')) {
      const [, host, name = relative] = /^hosts\/([^/]+)\/(.+)$/.exec(relative) ?? [];
      if (!fileNamePattern.test(name))
        throw new Error(`rename ${relative}: only letters, digits and @.+-_ are allowed`);
      if (reservedNames.includes(name.replace(/\/.*/, '')))
        throw new Error(`rename ${relative}: tserf writes a file of that name itself`);
      bytes += stats.size;
      if (files.length >= limits.files || bytes > limits.bytes)
        throw new Error(`it has more than ${limits.files} files or ${limits.bytes / 2 ** 20} MiB`);
      const path = join(dir, relative);
      const isExecutable = (stats.mode & 0o100) !== 0;
      files.push({ name, base64: await readFile(path, 'base64'), isExecutable, path, host });
    }
  } catch (cause) {
    throw new CommandError(`cannot use the directory ${dir}: ${errorText(cause)}`, { cause });
  }
  return files;
}

/**
 * Selects a server's files, and checks them as far as this machine can.
 *
 * @param host From the server's address. Its hostname would let a server claim another's secrets.
 * @param hostname The node's name, unless the files set one.
 * @throws {CommandError} If they are invalid.
 */
export async function configurationFor(
  host: string,
  hostname: string,
  source: readonly SourceFile[],
): Promise<Configuration> {
  const selected = [undefined, host].flatMap((each) => source.filter((file) => file.host === each));
  const files = [...new Map(selected.map((file) => [file.name, file])).values()].sort((a, b) =>
    byCodePoint(a.name, b.name),
  );
  const configPaths = files.filter(({ name }) => isSettingsFile(name)).map(({ path }) => path);
  const reports = await checkConfigFiles(configPaths, { isForOtherHost: true });
  const problems = reports.flatMap((report) => report.problems);
  if (problems.length > 0)
    throw new CommandError(['the configuration is invalid:', ...problems].join('\n'));
  const settings = await readSettings({ configPaths });
  const reserved = reservedSettings.find((key) => settings[key]);
  if (reserved !== undefined)
    throw new CommandError(
      `remove '${reserved}' from the configuration: setup manages the cluster's name, key and operators`,
    );
  await refuseReferences(configPaths, settings.handlers ?? []);
  const { node_name, role, tags } = settings;
  const node = { name: node_name || hostname, tags: { ...tags, ...(role && { role }) } };
  return {
    files: files.map(({ name, base64, isExecutable }) => ({ name, base64, isExecutable })),
    nodeName: node_name || undefined,
    notes: reports.flatMap((report) => report.notes),
    addresses: agentAddressesSchema.parse(settings),
    caddyEntries: (settings.handlers ?? [])
      .filter(({ use }) => use === caddyPlugin)
      .map((entry) => {
        const { sites, reload } = caddyOptionsSchema.parse(entry.with ?? {});
        return {
          isConditional: Object.keys(entry.where ?? {}).length > 0,
          isUserManaged: reload !== undefined,
          hasHttps: Object.keys(sites).some((site) => !site.startsWith('http://')),
        };
      }),
    hasContainers: await hasContainers(node, settings.handlers ?? []),
  };
}

/** Identifies a file's contents and mode, as `inspect.sh` does. */
export function digestOf({ base64, isExecutable }: ConfigFile): string {
  return createHash('sha256').update(base64, 'base64').digest('hex') + (isExecutable ? '+x' : '');
}

/**
 * Whether a file in /etc/tserf is neither replaced nor removed.
 *
 * @param written The server's files from earlier runs.
 */
export function staysOnServer(
  name: string,
  written: ReadonlyMap<string, string>,
  configuration: Configuration | undefined,
): boolean {
  if (configuration === undefined) return true;
  return !written.has(name) && configuration.files.every((file) => file.name !== name);
}

/** @throws {CommandError} If setup would have to resolve a reference to plan its changes. */
async function refuseReferences(
  configPaths: readonly string[],
  entries: readonly HandlerEntry[],
): Promise<void> {
  const ofEntries = entries.flatMap((entry, index): SettingPath[] => [
    ['handlers', String(index), 'use'],
    ...(hasImageApp(entry) ? Object.keys(entry.where ?? {}) : []).flatMap((tag): SettingPath[] => [
      ['handlers', String(index), 'where', tag],
      ['tags', tag],
      ...(tag === 'role' ? [['role'] as const] : []),
    ]),
  ]);
  const paths = [...literalSettings.map((key): SettingPath => [key]), ...ofEntries];
  const layers = await readGivenLayers({ configPaths }, 'read');
  try {
    requireLiterals(layers, paths, 'setup');
  } catch (cause) {
    throw new CommandError(errorText(cause), { cause });
  }
}

async function hasContainers(
  node: Pick<SerfMember, 'name' | 'tags'>,
  entries: readonly HandlerEntry[],
): Promise<boolean> {
  for (const { where = {} } of entries.filter(hasImageApp))
    if ((await memberSelector(where))(node)) return true;
  return false;
}

function hasImageApp({ use, with: options }: HandlerEntry): boolean {
  if (use !== deployPlugin) return false;
  const { apps } = deployOptionsSchema.parse(options ?? {});
  return Object.values(apps).some((app) => app?.image !== undefined);
}

async function* walk(
  dir: string,
  prefix: string,
): AsyncGenerator<{ relative: string; stats: Stats }> {
  for (const name of await readdir(join(dir, prefix))) {
    if (name.startsWith('.') || name.endsWith('~')) continue;
    const relative = prefix + name;
    const stats = await stat(join(dir, relative));
    if (stats.isDirectory()) yield* walk(dir, `${relative}/`);
    else if (stats.isFile()) yield { relative, stats };
  }
}

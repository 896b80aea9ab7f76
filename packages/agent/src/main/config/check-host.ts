import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { constants, existsSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname } from 'node:path';
import {
  parseBindAddress,
  parseJoinAddress,
  parsePort,
  readKeyringFile,
  splitHostPort,
  systemErrorText,
  textWithRemedy,
} from '@tserf/core/internal';
import { ConfigError } from '../../config/config-error.js';
import type { SettingPath } from '../../config/setting.js';
import { scriptProblem } from '../../handlers/script-problem.js';
import { isProviderAddress } from '../../node/provider-address.js';
import { readTagsFile } from '../../node/tags/tags-file.js';
import { refusePublicDir } from '../../rpc/rpc-socket.js';
import { Syslog } from '../../system/syslog/syslog.js';
import { interfaceProblems, resolveAddresses, resolving } from './addresses.js';
import { defaultConfig, type SettingKey, type Settings, settingRows } from './agent-config.js';
import { instanceLayer } from './instance-layer.js';

/*
 * Checks that only `tserf config check` runs. An agent would otherwise discover these problems
 * during startup, or log them repeatedly.
 */

/** Validates address syntax without resolving names or interfaces. */
export async function addressProblems(settings: Settings): Promise<ConfigError[]> {
  const { start_join = [], retry_join = [] } = settings;
  const joins = Object.entries({ start_join, retry_join }).flatMap(([key, addresses]) =>
    addresses.map((text, index) =>
      isProviderAddress(text)
        ? []
        : problemsOf([key as SettingKey, String(index)], () => parseJoinAddress(text, 7_946)),
    ),
  );
  const ports = { rpc_addr: 7_373, statsd_addr: 8_125, statsite_addr: 8_125 } as const;
  const servers = Object.entries(ports).map(([key, port]) => {
    const text = settings[key as keyof typeof ports];
    return text ? problemsOf([key as SettingKey], () => checkServer(text, port)) : [];
  });
  const own = (['bind', 'advertise'] as const).map((key) => {
    const text = settings[key];
    return text ? problemsOf([key], () => resolving(key, () => parseBindAddress(text, key))) : [];
  });
  return (await Promise.all([...own, ...servers, ...joins])).flat();
}

async function checkServer(text: string, usualPort: number): Promise<{ host: string }> {
  const { host, port } = splitHostPort(text, usualPort);
  parsePort(port);
  return { host };
}

/** Runs the host-specific checks: interfaces, addresses, name resolution and files. */
export async function hostProblems(settings: Settings): Promise<ConfigError[]> {
  const { rpc_addr, rpc_socket, keyring_file, tags_file, enable_syslog } = settings;
  // On Windows, `settingsProblems` has already rejected the socket and syslog.
  const isWindows = process.platform === 'win32';
  const checks: readonly (readonly [SettingKey, unknown, () => unknown])[] = [
    [
      'bind',
      true,
      () => resolveAddresses(settings, () => {}).then(({ bind }) => checkListen(bind)),
    ],
    ['rpc_addr', rpc_addr, () => checkServer(rpc_addr ?? '', 7_373).then(checkListen)],
    ['rpc_socket', rpc_socket && !isWindows, () => checkSocketDir(rpc_socket ?? '')],
    ['keyring_file', keyring_file, () => readKeyringFile(keyring_file ?? '')],
    ['tags_file', tags_file, () => readTagsFile(tags_file ?? '')],
    ['data_dir', settings.data_dir, () => checkNewDir(settings.data_dir ?? '')],
    ...settingRows
      .filter(([key, { type }]) => type === 'file' && !checkedElsewhere.includes(key))
      .map(([key]) => [key, settings[key], () => checkDir(String(settings[key]))] as const),
    // Its errors name the `ec2` setting that failed.
    ['ec2.tags', true, () => instanceLayer(settings)],
    ['enable_syslog', enable_syslog && !isWindows, checkSyslog],
  ];
  const found = checks.map(([key, isSet, check]) => (isSet ? problemsOf([key], check) : []));
  found.push(...scriptProblems(settings));
  return [...interfaceProblems(settings), ...(await Promise.all(found)).flat()];
}

/**
 * Checks only scripts with absolute paths, because relative ones depend on the agent's working
 * directory.
 */
function scriptProblems({ event_handlers = [], handlers = [] }: Settings) {
  const scripts = {
    event_handlers: event_handlers.map((text) => text.slice(text.indexOf('=') + 1)),
    handlers: handlers.map(({ script = '' }) => script),
  };
  return Object.entries(scripts).flatMap(([key, commands]) =>
    commands.map((command, index) =>
      problemsOf([key as SettingKey, String(index)], async () => {
        const problem = await scriptProblem(command, false);
        if (problem !== undefined) throw new Error(`cannot run ${problem}`);
      }),
    ),
  );
}

/**
 * Checks that the address can be bound. It uses an ephemeral port because a running agent may hold
 * the configured one.
 */
async function checkListen({ host }: { readonly host: string }): Promise<void> {
  if (host === '') return;
  const { address } = await lookup(host).catch((cause: unknown) => {
    throw new Error(`lookup ${host}: no such host`, { cause });
  });
  const server = createServer().listen({ host: address, port: 0 });
  await once(server, 'listening').catch((cause: unknown) => {
    throw new Error(`cannot listen on ${host}: ${systemErrorText(cause)}`, { cause });
  });
  server.close();
}

/**
 * Checks that the parent directory is writable, because the agent creates or atomically replaces
 * the file.
 */
async function checkDir(path: string): Promise<void> {
  const dir = dirname(path);
  await access(dir, constants.W_OK).catch((cause: unknown) => {
    throw new Error(`cannot write to ${dir}: ${systemErrorText(cause)}`, { cause });
  });
}

/** Checks a directory that the agent creates, along with its parents. */
function checkNewDir(path: string): Promise<void> {
  const parent = dirname(path);
  return existsSync(parent) || parent === path ? checkDir(path) : checkNewDir(parent);
}

/** Checks the directory of the RPC socket. It may be missing, because the agent creates it. */
async function checkSocketDir(path: string): Promise<void> {
  if (!existsSync(dirname(path))) return checkDir(dirname(path));
  await checkDir(path);
  await refusePublicDir(path);
}

async function checkSyslog(): Promise<void> {
  const syslog = await Syslog.open({ facility: defaultConfig.syslogFacility, log: () => {} });
  await syslog.close();
}

async function problemsOf(path: SettingPath, check: () => unknown): Promise<ConfigError[]> {
  try {
    await check();
    return [];
  } catch (error) {
    if (error instanceof ConfigError) return [error];
    const [key, index] = path;
    const name = index === undefined ? key : `${key}[${index}]`;
    return [new ConfigError('BAD_VALUE', `'${name}': ${textWithRemedy(error)}`, { path })];
  }
}

/** The paths that have their own checks, or that the agent only has to read. */
const checkedElsewhere = ['data_dir', 'keyring_file', 'rpc_socket', 'operators', 'revoked_keys'];

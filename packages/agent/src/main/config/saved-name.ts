// A node's state, keys and signed commands are tied to its name, so a name that came from the host
// name has to outlast that. See docs/guides/service.md, "Rename or clone a server".

import { readdir, readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { isLoopback, memberNameProblem, replaceFile } from '@tserf/core/internal';
import { isPlugin } from '../../handlers/handler-config.js';
import { createDir } from '../../system/create-dir.js';
import { dataDirOf } from '../../system/data-dir.js';
import type { AgentConfig } from './agent-config.js';

export interface Machine {
  readonly hostname: string;
  /** From machine-id(5). Empty if there is none. */
  readonly id: string;
  /** Those of its network cards. A clone gets new ones, even if its image has a machine ID. */
  readonly macAddresses: readonly string[];
}

export interface SavedName {
  readonly node: string;
  readonly machine: Machine;
}

type NameConfig = Pick<
  AgentConfig,
  'node' | 'dataDir' | 'operators' | 'handlers' | 'bind' | 'isEphemeral'
>;

/** Returns the name of a node without `node_name`. `config.node` is the host name. */
export async function defaultNodeName(config: NameConfig): Promise<string> {
  const saved = keepsName(config) ? await readSavedName(config) : undefined;
  return saved === undefined ? config.node : nameOn(await thisMachine(), saved).node;
}

/** Saves the name of a running node without `node_name`, if it is one that keeps its name. */
export async function saveNodeName(config: NameConfig): Promise<void> {
  if (!keepsName(config)) return;
  const saved = await readSavedName(config);
  const next = nameOn(await thisMachine(), saved);
  if (next === saved || next.node !== config.node || next.machine.id === '') return;
  createDir(dirname(fileOf(config)), 0o700);
  await replaceFile(fileOf(config), `${JSON.stringify(next)}\n`, 0o600);
}

/** Tells a renamed machine, which keeps its node's name, from a clone, which must not have it. */
export function nameOn(machine: Machine, saved: SavedName | undefined): SavedName {
  // The record stays as it is, because a clone may get its own host name after its first boot.
  if (saved?.machine.hostname === machine.hostname) return saved;
  const isRenamed = saved !== undefined && isSameMachine(saved.machine, machine);
  return { node: isRenamed ? saved.node : machine.hostname, machine };
}

function isSameMachine(before: Machine, now: Machine): boolean {
  const hasSameCard =
    before.macAddresses.length === 0 ||
    before.macAddresses.some((address) => now.macAddresses.includes(address));
  return before.id === now.id && hasSameCard;
}

/**
 * An agent that uses only Serf's features writes no files of its own accord. A service that has yet
 * to be configured listens on loopback, and its server may not have its final name.
 */
function keepsName({ isEphemeral, dataDir, operators, handlers, bind }: NameConfig): boolean {
  if (isEphemeral) return false;
  if (dataDir || operators || handlers.some(({ runs }) => isPlugin(runs))) return true;
  return Boolean(process.env['STATE_DIRECTORY']) && !isLoopback(bind.host);
}

/** No node's directory starts with a dot. */
const fileOf = (config: NameConfig) => join(dirname(dataDirOf(config)), '.node-name');

/** If a damaged file costs a node its name, the warning `unused-state` says how to get it back. */
async function readSavedName(config: NameConfig): Promise<SavedName | undefined> {
  try {
    const { node, machine } = JSON.parse(await readFile(fileOf(config), 'utf8'));
    const isValid =
      typeof node === 'string' &&
      memberNameProblem(node) === undefined &&
      Array.isArray(machine.macAddresses);
    return isValid ? { node, machine } : undefined;
  } catch {
    return undefined;
  }
}

async function thisMachine(): Promise<Machine> {
  const textOf = async (path: string) => (await readFile(path, 'utf8').catch(() => '')).trim();
  const interfaces = await readdir('/sys/class/net').catch(() => []);
  const addresses = interfaces.map(async (name) => {
    const dir = join('/sys/class/net', name);
    // Bridges and tunnels have no device, and may get a new address at each boot.
    const files: string[] = await readdir(dir).catch(() => []);
    return files.includes('device') ? textOf(join(dir, 'address')) : '';
  });
  return {
    hostname: hostname(),
    id: await textOf('/etc/machine-id'),
    macAddresses: (await Promise.all(addresses)).filter((address) => address !== ''),
  };
}

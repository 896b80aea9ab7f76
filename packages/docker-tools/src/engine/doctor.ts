import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import type { Check } from '@tserf/core/internal';
import type { Engine } from './engine.js';
import { whyNotLocal } from './locality.js';

/** The facts about the local machine that {@link checkMachine} examines. */
export interface Machine {
  /**
   * Contents of `/proc/self/status`, which lists the process's capabilities. Empty on systems
   * without it.
   */
  readonly processStatus: string;
  /** The search path for executables, in the format of `$PATH`. */
  readonly path: string;
}

/** Checks an engine's configuration for common problems. Rejects with `OperationError`. */
export async function checkEngine(docker: Engine): Promise<readonly Check[]> {
  const [version, info] = await Promise.all([docker.version(), docker.info()]);
  const notLocal = await whyNotLocal(docker);
  const problems = [
    info.Driver === 'vfs' && 'the storage driver is vfs: every container copies its whole image',
    info.IPv4Forwarding === false &&
      'containers cannot reach other networks: IPv4 forwarding is off',
    // Docker 28 always reports false, and turns the filter on once a network needs it.
    info.BridgeNfIptables === false &&
      Number.parseInt(version.Version, 10) < 28 &&
      'isolation between containers (icc off) is not enforced: bridge-nf-call-iptables is off',
    ...((info.Warnings as readonly string[] | null) ?? []),
    notLocal !== undefined &&
      `listen, firewall and the interfaces in map need a local engine, but this one ${notLocal}`,
  ];
  return [
    {
      isOk: true,
      text: `Docker ${version.Version}, API ${version.ApiVersion}, ${info.Driver}, at ${docker.name}`,
    },
    ...problems.filter((text) => typeof text === 'string').map((text) => ({ isOk: false, text })),
  ];
}

/** The capabilities that the commands require, with their bit numbers in the kernel. */
const permissions = [
  { command: 'map', capability: 'CAP_SYS_PTRACE', bit: 19n },
  { command: 'listen', capability: 'CAP_NET_RAW', bit: 13n },
  { command: 'firewall', capability: 'CAP_NET_ADMIN', bit: 12n },
];

/** Checks that this machine has the capabilities and tools needed to inspect container networks. */
export async function checkMachine({ processStatus, path }: Machine): Promise<readonly Check[]> {
  const programs = [
    { program: 'docker', command: 'run' },
    { program: 'tcpdump', command: 'listen' },
    { program: 'iptables-save', command: 'firewall' },
    { program: 'nsenter', command: 'cluster chaos' },
  ];
  return [
    checkPermissions(processStatus),
    ...(await Promise.all(programs.map((each) => checkProgram(path, each)))),
  ];
}

function checkPermissions(processStatus: string): Check {
  // Child processes such as tcpdump inherit all of root's capabilities, but only the ambient
  // capabilities of other users.
  const set = /^Uid:\s+\d+\s+0\s/m.test(processStatus) ? 'CapEff' : 'CapAmb';
  const [, digits = '0'] = new RegExp(`^${set}:\\s+([0-9a-f]+)$`, 'm').exec(processStatus) ?? [];
  const missing = permissions.filter(({ bit }) => ((BigInt(`0x${digits}`) >> bit) & 1n) === 0n);
  if (missing.length === 0) {
    return { isOk: true, text: 'map, listen and firewall have the required capabilities' };
  }
  const needs = missing.map(({ command, capability }) => `${command} needs ${capability}`);
  return { isOk: false, text: `no permission: ${needs.join(', ')} (root usually has all of them)` };
}

async function checkProgram(
  path: string,
  { program, command }: { readonly program: string; readonly command: string },
): Promise<Check> {
  const dir = path.split(delimiter).find((each) => each && existsSync(join(each, program)));
  if (dir === undefined) {
    return { isOk: false, text: `${program} is missing; "tserf docker ${command}" needs it` };
  }
  // The version string shows, for example, which iptables backend is in use.
  const { stdout } = await promisify(execFile)(join(dir, program), ['--version']).catch(() => {
    return { stdout: '' };
  });
  return { isOk: true, text: stdout.split('\n')[0] || `${program} is installed` };
}

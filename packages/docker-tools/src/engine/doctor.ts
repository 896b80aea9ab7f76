import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import type { Check } from '@tserf/core/internal';
import type Docker from 'dockerode';

/** This machine, as far as Docker, `map`, `listen` and the firewall need it. */
export interface Machine {
  /** Contents of `/proc/self/status`, which tells what this process may do. Empty on systems without it. */
  readonly processStatus: string;
  /** Directories with programs, as in the variable PATH. */
  readonly path: string;
}

/** Checks an engine. Rejects with `OperationError`. */
export async function checkEngine(docker: Docker): Promise<readonly Check[]> {
  const [version, info] = await Promise.all([docker.version(), docker.info()]);
  const problems = [
    info.Driver === 'vfs' && 'the storage driver is vfs: every container copies its whole image',
    info.IPv4Forwarding === false &&
      'containers cannot reach other networks: IPv4 forwarding is off',
    info.BridgeNfIptables === false &&
      'networks without traffic between containers (icc off) do not hold: bridge-nf-call-iptables is off',
    ...((info.Warnings as readonly string[] | null) ?? []),
  ];
  return [
    { isOk: true, text: `Docker ${version.Version}, API ${version.ApiVersion}, ${info.Driver}` },
    ...problems.filter((text) => typeof text === 'string').map((text) => ({ isOk: false, text })),
  ];
}

/** What users other than root need, with the number of the capability in the kernel. */
const permissions = [
  { command: 'map', capability: 'CAP_SYS_PTRACE', bit: 19n },
  { command: 'listen', capability: 'CAP_NET_RAW', bit: 13n },
  { command: 'firewall', capability: 'CAP_NET_ADMIN', bit: 12n },
];

/** Checks what this machine needs to look at the network of an engine's containers. */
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
  // Programs such as tcpdump inherit all capabilities of root, but of other users only the ambient ones.
  const set = /^Uid:\s+\d+\s+0\s/m.test(processStatus) ? 'CapEff' : 'CapAmb';
  const [, digits = '0'] = new RegExp(`^${set}:\\s+([0-9a-f]+)$`, 'm').exec(processStatus) ?? [];
  const missing = permissions.filter(({ bit }) => ((BigInt(`0x${digits}`) >> bit) & 1n) === 0n);
  if (missing.length === 0) {
    return { isOk: true, text: 'map, listen and firewall may look at this machine' };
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
    return { isOk: false, text: `${program} is missing, which "tserf docker ${command}" needs` };
  }
  // It tells, for example, which of the two variants of iptables this is.
  const { stdout } = await promisify(execFile)(join(dir, program), ['--version']).catch(() => {
    return { stdout: '' };
  });
  return { isOk: true, text: stdout.split('\n')[0] || `${program} is installed` };
}

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { removeServers } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { type ExitCode, Laptop, on } from '../harness/laptop.ts';
import { killAll } from '../harness/processes.ts';
import type { Clone } from '../harness/released.ts';
import { get, Traffic } from '../harness/traffic.ts';

export const patiently = { withinMs: 180_000, everyMs: 1_000 };

export const pushedPath = '/srv/pushed/motd';

/** Runs a `tserf` command on the laptop, checks its exit code, and resolves to its output. */
export type Tserf = (line: string, exitCode?: ExitCode) => Promise<string>;

/**
 * A laptop with the files in `fixtures`, and servers that accept pushes, `exec`, and `app` as both
 * `shop` and `admin`. Caddy on web-1 sends visitors to `shop`.
 */
export class ShopCluster {
  readonly laptop = new Laptop();

  constructor() {
    cpSync(join(import.meta.dirname, 'fixtures'), this.laptop.dir, { recursive: true });
  }

  async addServers(...hosts: readonly string[]): Promise<void> {
    await Promise.all(hosts.map((host) => this.laptop.addServer(host)));
    for (const host of hosts)
      on(host, 'install -d -m 777 /srv/pushed; apt-get install -qy libatomic1');
  }

  /** Returns a clone's command line, which connects to `host` or else to the remembered cluster. */
  cli({ tserf }: Clone, host?: string): Tserf {
    const address = host === undefined ? '' : `TSERF_RPC_ADDR=ssh://root@${host}`;
    return (line, exitCode) => this.laptop.run(`env ${address} ${tserf} ${line}`, exitCode);
  }

  /** Sets the secret that the shop shows. */
  setToken(tserf: Tserf, token: string): Promise<string> {
    this.laptop.write('token', token);
    return tserf('secret set shop TOKEN -new-recipients=accept < token');
  }

  push(tserf: Tserf, text: string): Promise<string> {
    this.laptop.write('motd', text);
    return tserf(`push motd -path=${pushedPath}`);
  }

  /** Makes Bob an operator, and then revokes his key `bob`. */
  async revokeBob(tserf: Tserf): Promise<void> {
    await this.laptop.run("ssh-keygen -q -t ed25519 -N '' -f bob");
    await tserf("operators add -role='*' bob@example.com bob.pub");
    await tserf('operators revoke bob.pub');
  }

  async remove(): Promise<void> {
    await killAll();
    removeServers();
    this.laptop.remove();
  }
}

/** Waits until visitors get this release with this secret from each of the hosts, and nothing else. */
export async function untilServed(
  version: string,
  token: string,
  hosts: readonly string[],
  proxy = 'web-1',
): Promise<void> {
  const request = requestTo(proxy);
  const expected = hosts.map((host) => `Hello from ${version} with ${token} on ${host}`);
  await eventually(async () => {
    const pages = await Promise.all(Array.from({ length: 20 }, () => get(80, '/', request)));
    expect([...new Set(pages)].sort()).toEqual(expected);
  }, patiently);
}

/** Runs `work` while visitors use the shop, and fails if one of them gets an error. */
export async function withVisitors(work: () => Promise<unknown>): Promise<void> {
  const visitors = new Traffic(80, { everyMs: 50, request: requestTo('web-1') });
  await work().finally(() => visitors.stop());
  expect(visitors.failures).toEqual([]);
  expect(visitors.served).not.toEqual({});
}

/** Lists the running processes of the apps and Caddy. The result changes if one of them restarts. */
export function processesOn(hosts: readonly string[], apps = '*'): string[] {
  const show = `systemctl show -p Id,MainPID --state=running caddy 'tserf-app-run*@${apps}.service'`;
  return hosts.flatMap((host) => on(host, show).split('\n\n').sort());
}

/** Fields that change by themselves, or with the version of tserf. */
const changingFields = new Set(['at_ms', 'since_ms', 'in_grace', 'memory_bytes', 'tserf_version']);

const reports = ['deploy status', 'secret list shop', 'push status', 'operators', 'history'];

/** An upgraded node asks this about the shop, which has a secret. */
const readersQuestion = /^shop has secrets, and every user can read its releases: [^;]*$/;

/** `status` must exit with 0, or with 1 if it shows `readersQuestion`. */
export const statusExitCode: ExitCode = (output) =>
  output.includes('shop has secrets, and every user can read its releases') ? 1 : 0;

/**
 * Resolves to what an operator can find out about the cluster, by command, apart from
 * `readersQuestion`. Nothing else may be wrong.
 */
export async function reportsOf(tserf: Tserf): Promise<Record<string, unknown>> {
  const entries: [string, unknown][] = [['status', await statusOf(tserf)]];
  for (const command of reports) {
    const json = await tserf(`${command} -format=json 2> /dev/null`);
    entries.push([command, JSON.parse(json, comparable)]);
  }
  return Object.fromEntries(entries);
}

/** Waits until each node has this version of tserf, as the CLI's agent knows it. */
export async function untilVersions(tserf: Tserf, versions: readonly string[]): Promise<void> {
  await eventually(async () => {
    const { nodes } = JSON.parse(await tserf('status -format=json 2> /dev/null', statusExitCode));
    expect(nodes).toMatchObject(versions.map((version) => ({ tserf_version: version })));
  }, patiently);
}

async function statusOf(tserf: Tserf): Promise<unknown> {
  const json = await tserf('status -format=json 2> /dev/null', statusExitCode);
  const { headline, ...status } = JSON.parse(json, comparable);
  // The headline names only the worst problem, which may be the question.
  if (!/ (has a warning|have warnings)\.$/.test(headline.text))
    expect(headline.level, headline.text).toMatch(/ok|notice/);
  for (const node of status.nodes) expect(node.warnings).toEqual([]);
  return status;
}

function comparable(key: string, value: unknown): unknown {
  if (changingFields.has(key)) return undefined;
  if (key === 'warning' && readersQuestion.test(String(value))) return null;
  if (key !== 'warnings' || !Array.isArray(value)) return value;
  return value.filter((warning) => !readersQuestion.test(warning.message ?? warning));
}

function requestTo(proxy: string) {
  return { host: on(proxy, 'hostname -i'), headers: { host: 'shop.test' } };
}

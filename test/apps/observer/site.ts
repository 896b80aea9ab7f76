import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../harness/processes.ts';
import type { Fault, Release } from './episode.ts';

/** The name that visitors ask for. */
export const domain = 'shop.localhost';

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface SiteAgent {
  readonly node: string;
  /** The value of `-rpc-addr`. */
  readonly rpc: string;
}

/** The servers of the app `shop`, and their balancer. */
export interface Site {
  /** The operator's private key. */
  readonly identity: string;
  readonly servers: readonly string[];
  readonly runningAgents: readonly SiteAgent[];
  readonly logs: string;
  start(): Promise<void>;
  /** Waits until every agent lists all nodes as alive. */
  agentsHaveMet(): Promise<void>;
  agent(node: string): SiteAgent;
  /** Where to visit a server or the balancer. */
  addressOf(node: string): Address;
  /** Resolves when a server's next hook starts. */
  hookStarted(node: string, signal: AbortSignal): Promise<void>;
  /** Returns the release's directory. */
  writeRelease(release: Release): string;
  inject(fault: Fault): Promise<void>;
  repair(fault: Fault): Promise<void>;
  close(): Promise<void>;
}

/** Creates a key, and returns its line for the operators file. */
export async function createOperator(identity: string): Promise<string> {
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', identity]);
  return `ada namespaces="*@tserf" ${readFileSync(`${identity}.pub`, 'utf8')}`;
}

/** Returns the release's directory, which is below `parent`. */
export function writeRelease(
  parent: string,
  { version, flaw, worksForMs, hookMs }: Release,
): string {
  const dir = join(parent, 'sources', version);
  mkdirSync(dir, { recursive: true });
  copyFileSync(new URL('fixtures/shop.mjs', import.meta.url), join(dir, 'shop.mjs'));
  writeFileSync(join(dir, 'release.json'), JSON.stringify({ version, flaw, worksForMs, hookMs }));
  return dir;
}

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run } from '../../harness/processes.ts';
import type { Episode, Fault, Release } from './episode.ts';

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
  /** The key that signs deploys. `prepare` replaces it in an episode that revokes it. */
  readonly deployIdentity: string;
  readonly servers: readonly string[];
  /** The node that runs the load balancer. */
  readonly balancer: string;
  /** Where visitors reach the load balancer. */
  readonly entrance: Address;
  readonly runningAgents: readonly SiteAgent[];
  readonly logs: string;
  start(): Promise<void>;
  agent(node: string): SiteAgent;
  /** Where a server's app may listen. There are two addresses if its releases overlap. */
  addressesOf(node: string): Address[];
  /** Resolves when a server's next hook starts. */
  hookStarted(node: string, signal: AbortSignal): Promise<void>;
  /** Writes the files that an episode needs, and returns the arguments that name them. */
  prepare(episode: Episode): Promise<string[]>;
  inject(fault: Fault): Promise<void>;
  repair(fault: Fault): Promise<void>;
  close(): Promise<void>;
}

/** Creates or replaces a key, and returns its line for the operators file. */
export async function createOperator(identity: string): Promise<string> {
  rmSync(identity, { force: true });
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', identity]);
  return `${basename(identity)} namespaces="*@tserf" ${readFileSync(`${identity}.pub`, 'utf8')}`;
}

/** Returns the release's directory, which is below `parent`. */
export function writeRelease(
  parent: string,
  { version, flaw, worksForMs, hookMs }: Release,
): string {
  const dir = join(parent, 'sources', version);
  cpSync(new URL('fixtures', import.meta.url), dir, { recursive: true });
  writeFileSync(join(dir, 'release.json'), JSON.stringify({ version, flaw, worksForMs, hookMs }));
  return dir;
}

import { hostname } from 'node:os';
import { isLoopback, OperationError } from '@tserf/core/internal';
import type { Engine } from './engine.js';

/**
 * Whether the engine's address is that of another machine. An engine in a local virtual machine is
 * not remote, because its published ports are forwarded to this one.
 */
export function isRemote({ endpoint: { host, route } }: Engine): boolean {
  return route.kind !== 'socket' && !(URL.canParse(host) && isLoopback(new URL(host).hostname));
}

/**
 * Returns why the interfaces and firewall rules of this machine aren't those of the engine, or
 * `undefined` if they are. Their names prove nothing, since every engine has a `docker0`.
 */
export async function whyNotLocal(engine: Engine): Promise<string | undefined> {
  if (engine.endpoint.route.kind !== 'socket') return 'is reached over the network';
  const { Name, SecurityOptions } = await engine.info();
  // Docker Desktop, Colima and SSH forward a local socket to another machine.
  if (Name !== hostname()) return `runs on the machine "${Name}"`;
  const isRootless = SecurityOptions?.includes('name=rootless');
  return isRootless ? 'is rootless, and has a network namespace of its own' : undefined;
}

/** Rejects with `OperationError` unless the engine uses this machine's network. */
export async function requireLocal(engine: Engine, task: string): Promise<void> {
  const reason = await whyNotLocal(engine);
  if (reason === undefined) return;
  const text = `cannot ${task}: the Docker Engine at ${engine.name} ${reason}`;
  throw new OperationError('UNREACHABLE', text, {
    remedy: 'run this on the Docker host, with the socket of an engine that runs as root',
  });
}

import { addressOf, type BackEnd } from '../../shared/pool/back-ends.js';
import type { HaproxyServer } from './servers.js';

/** The address of a server that has never been used. */
const unusedHost = '0.0.0.0';

/** The states that an operator has set, keyed by server address. */
export type HeldStates = Map<string, 'drain' | 'maint'>;

/**
 * Records operator-set states until the server is set to `ready` again, because HAProxy forgets
 * them on reload.
 */
export function noteHeldStates(held: HeldStates, servers: readonly HaproxyServer[]): void {
  for (const server of servers) {
    if (isHeld(server)) held.set(addressOf(server), server.isDisabled ? 'maint' : 'drain');
    else if (!isFree(server)) held.delete(addressOf(server));
  }
}

/**
 * Returns the next commands that bring HAProxy's servers in line with the back ends. This function
 * is pure. A change takes up to three steps, so call it repeatedly with HAProxy's latest state
 * until it returns no commands.
 *
 * A free server slot is in maintenance and has weight 0 or no address. The plugin always sets the
 * weight to 0 before putting a server into maintenance. Any other server that is in maintenance or
 * draining must therefore have been set that way by an operator, and is left alone.
 */
export function nextCommands(
  servers: readonly HaproxyServer[],
  backEnds: readonly BackEnd[],
  held: HeldStates,
): string[] {
  const { used, without } = match(servers, backEnds);
  const isUsable = [...used.keys()].some(isInUse);
  const free = servers.filter((server) => isFree(server) && !used.has(server));
  const additions = [
    ...[...used].flatMap(([server, backEnd]) => {
      const state = isFree(server) ? held.get(addressOf(server)) : undefined;
      return state === undefined ? update(server, backEnd, isUsable) : hold(server, state);
    }),
    ...without.flatMap((backEnd, index) => assign(free[index], backEnd)),
  ];
  if (additions.length > 0) return additions;

  // Keep the old servers until a new one is ready.
  if (!isUsable && without.length === 0) return [];
  return servers
    .filter((server) => !used.has(server) && !isFree(server) && !isHeld(server))
    .map(remove);
}

/** Returns the back ends for which HAProxy has no slot left. */
export function unservedBackEnds(
  servers: readonly HaproxyServer[],
  backEnds: readonly BackEnd[],
): readonly BackEnd[] {
  return match(servers, backEnds).without;
}

/** Returns the commands that put removed servers back, to be used once they pass their checks. */
export function restoreCommands(
  servers: readonly HaproxyServer[],
  backEnds: readonly BackEnd[],
  held: HeldStates,
): string[] {
  return [...match(servers, backEnds).used]
    .filter(([server]) => isFree(server) && server.hasChecks && !held.has(addressOf(server)))
    .flatMap(([server, backEnd]) => update(server, backEnd, true));
}

/** Matches back ends to servers by address. */
function match(servers: readonly HaproxyServer[], backEnds: readonly BackEnd[]) {
  const byAddress = new Map<string, HaproxyServer>();
  // A free slot keeps its last address. Slots in use take priority, so they are inserted last.
  for (const server of servers.toSorted((a, b) => Number(isFree(b)) - Number(isFree(a))))
    byAddress.set(addressOf(server), server);
  const used = new Map<HaproxyServer, BackEnd>();
  const without: BackEnd[] = [];
  for (const backEnd of backEnds) {
    const server = byAddress.get(addressOf(backEnd));
    if (server === undefined) without.push(backEnd);
    else used.set(server, backEnd);
  }
  return { used, without };
}

/** Step one assigns the address to a free slot. */
function assign(server: HaproxyServer | undefined, { host, port }: BackEnd): string[] {
  if (server === undefined) return [];
  const { name } = server;
  return [`set server ${name} weight 0;set server ${name} addr ${host} port ${port}`];
}

/** Step two enables the server. After that, only its weight changes. */
function update(server: HaproxyServer, { weight }: BackEnd, isUsable: boolean): string[] {
  const { name } = server;
  const setWeight = `set server ${name} weight ${weight}`;
  if (!isFree(server)) return isHeld(server) || server.weight === weight ? [] : [setWeight];
  // The service may start later than the agent, so send the server no traffic until it passes its
  // first check, unless no other server is usable.
  const health = server.hasChecks && isUsable ? [`set server ${name} health down`] : [];
  return [[`set server ${name} state ready`, ...health, setWeight].join(';')];
}

/**
 * Replaces step two for a server that an operator has drained or put into maintenance. The server
 * needs a nonzero weight, or its slot would count as free.
 */
function hold({ name }: HaproxyServer, state: 'drain' | 'maint'): string {
  return `set server ${name} state ${state};set server ${name} weight 1`;
}

/**
 * Removes a server by putting it into maintenance. Existing connections survive, and its queued
 * requests go to other servers.
 */
function remove({ name }: HaproxyServer): string {
  return `set server ${name} weight 0;set server ${name} state maint`;
}

export function isFree({ isDisabled, isDraining, weight, host }: HaproxyServer): boolean {
  return isDisabled && !isDraining && (weight === 0 || host === unusedHost);
}

function isHeld(server: HaproxyServer): boolean {
  return (server.isDisabled || server.isDraining) && !isFree(server);
}

function isInUse({ isUp, isDisabled, isDraining, weight }: HaproxyServer): boolean {
  return isUp && !isDisabled && !isDraining && weight > 0;
}

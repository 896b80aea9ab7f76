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

/** Where each member was after the last complete update, keyed by name. */
export type Placements = Map<string, BackEnd>;

/** Call this once HAProxy has these back ends. A held state goes with its member to a new port. */
export function notePlacements(
  placed: Placements,
  backEnds: readonly BackEnd[],
  held: HeldStates,
): void {
  for (const backEnd of backEnds) {
    const oldAddress = lastAddressOf(backEnd, placed);
    if (oldAddress !== addressOf(backEnd)) held.delete(oldAddress);
  }
  for (const [name, backEnd] of placed) if (!held.has(addressOf(backEnd))) placed.delete(name);
  for (const backEnd of backEnds) placed.set(backEnd.name, backEnd);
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
  placed: Placements,
): string[] {
  const { used, without } = match(servers, backEnds);
  const isUsable = [...used.keys()].some(isInUse);
  const unused = servers.filter((server) => !used.has(server));
  // A slot that was freed a moment ago may still have connections to its last address.
  const free = unused.filter(isFree).sort((a, b) => b.unchangedForMs - a.unchangedForMs);
  const slots = new Map([...used].map(([server, backEnd]) => [backEnd, server]));
  const additions = backEnds.flatMap((backEnd) => {
    const slot = slots.get(backEnd);
    if (slot !== undefined && !isFree(slot)) return update(slot, backEnd, isUsable);
    const oldAddress = lastAddressOf(backEnd, placed);
    const oldSlot = unused.find((server) => !isFree(server) && addressOf(server) === oldAddress);
    if (oldSlot !== undefined && (isHeld(oldSlot) || (slot ?? free[0]) === undefined))
      return changePort(oldSlot, backEnd);
    if (slot === undefined) return assign(free.shift(), backEnd);
    const state = held.get(addressOf(slot)) ?? held.get(oldAddress);
    if (state !== undefined) return hold(slot, state);
    // A member that only changes its port must not be out of the pool until its checks have risen.
    return update(slot, backEnd, isUsable && oldSlot === undefined);
  });
  if (additions.length > 0) return additions;

  // Keep the old servers until a new one is ready.
  if (backEnds.length > 0 && !isUsable && without.length === 0) return [];
  return unused.filter((server) => !isFree(server) && !isHeld(server)).map(remove);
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

/** Returns a back end's address, with the port that it last had on the same host. */
function lastAddressOf(backEnd: BackEnd, placed: Placements): string {
  const last = placed.get(backEnd.name);
  return addressOf(last?.host === backEnd.host ? last : backEnd);
}

/**
 * Changes a port in place, which keeps an operator's state and needs no free slot. Otherwise a new
 * port gets another slot, because HAProxy goes on reusing a slot's connections to the old one.
 */
function changePort({ name }: HaproxyServer, { host, port }: BackEnd): string {
  return `set server ${name} addr ${host} port ${port};set server ${name} health up`;
}

/** Step one assigns the address to a free slot. */
function assign(server: HaproxyServer | undefined, { host, port }: BackEnd): string[] {
  if (server === undefined) return [];
  const { name } = server;
  return [`set server ${name} weight 0;set server ${name} addr ${host} port ${port}`];
}

/** Step two enables the server. After that, only its weight changes. */
function update(server: HaproxyServer, { weight }: BackEnd, canWait: boolean): string[] {
  const { name } = server;
  const setWeight = `set server ${name} weight ${weight}`;
  if (!isFree(server)) return isHeld(server) || server.weight === weight ? [] : [setWeight];
  // The service may start later than the agent, so send the server no traffic until it passes its
  // first check, unless the pool can't do without it.
  const health = server.hasChecks && canWait ? [`set server ${name} health down`] : [];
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

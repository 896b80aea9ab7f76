import { AddressError, joinHostPort } from '../common/host-port.js';
import { printable } from '../common/printable.js';
import { remedyOf } from '../common/remedy.js';
import { Semaphore } from '../common/semaphore.js';
import { type JoinAddress, parseJoinAddress } from '../net/join-address.js';
import type { KnownPeer } from '../serf/snapshot/restored-state.js';
import { type Random, shuffle } from '../swim/random.js';
import { type Endpoint, formatEndpoint } from '../wire/endpoint.js';
import type { LogLine } from './log.js';
import { isStreamFailure } from './streams/exchanges.js';

export interface JoinParts {
  /** This node's bind port, which is the default port of an address. */
  readonly defaultPort: number;
  /** All addresses of a host. Rejects with an AddressError. */
  addressesOf(host: string): Promise<readonly string[]>;
  /** Performs a join push/pull. Rejects with a ConnectionError or an ExchangeError. */
  pushPull(to: Endpoint): Promise<void>;
  log(line: LogLine): void;
}

export interface JoinResult {
  /** Number of addresses that responded. Several of them may belong to the same member. */
  readonly contacted: number;
  /** In the order of the join list. */
  readonly errors: readonly string[];
  /** The remedy of the first error that has one. */
  readonly remedy?: string | undefined;
}

/**
 * Number of addresses that a join contacts concurrently, so that the timeouts of dead addresses
 * don't add up.
 */
const parallelContacts = 8;

/**
 * Contacts every address in a join list, even after one has responded (protocol/membership §18). An
 * unresolvable name doesn't delay the other addresses.
 */
export async function joinAll(addresses: readonly string[], parts: JoinParts): Promise<JoinResult> {
  const slots = new Semaphore(parallelContacts);
  const outcomes = await Promise.all(addresses.map((text) => joinOne(text, parts, slots)));
  const failures = outcomes.flat().filter((failure) => failure !== undefined);
  return {
    contacted: outcomes.flat().length - failures.length,
    errors: failures.map(({ line }) => line),
    remedy: failures.find(({ remedy }) => remedy !== undefined)?.remedy,
  };
}

interface JoinFailure {
  readonly line: string;
  readonly remedy?: string | undefined;
}

/**
 * Returns one result per address that the entry resolves to: a failure, or `undefined` for success.
 */
async function joinOne(
  text: string,
  parts: JoinParts,
  slots: Semaphore,
): Promise<(JoinFailure | undefined)[]> {
  let address: JoinAddress;
  let hosts: readonly string[];
  try {
    address = parseJoinAddress(text, parts.defaultPort);
    hosts = await parts.addressesOf(address.host);
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    const line = `failed to resolve ${text}: ${error.message}`;
    parts.log({ level: 'WARN', text: `memberlist: ${line}` });
    return [{ line, remedy: remedyOf(error) }];
  }
  const { port } = address;
  return Promise.all(hosts.map((host) => slots.run(() => contact({ host, port }, parts))));
}

async function contact(to: Endpoint, parts: JoinParts): Promise<JoinFailure | undefined> {
  try {
    await parts.pushPull(to);
    return undefined;
  } catch (error) {
    if (!isStreamFailure(error)) throw error;
    const line = `failed to join ${joinHostPort(to.host, to.port)}: ${error.message}`;
    parts.log({ level: 'DEBUG', text: `memberlist: ${line}` });
    return { line, remedy: remedyOf(error) };
  }
}

export interface RejoinParts {
  readonly random: Random;
  /** Performs a join push/pull. Rejects with a ConnectionError or an ExchangeError. */
  pushPull(to: Endpoint): Promise<void>;
  log(line: LogLine): void;
  /** Returns false once the node is leaving or has stopped. */
  isWanted(): boolean;
}

/**
 * Tries the members known before a restart one at a time, in random order, until one responds
 * (protocol/serf §10.8). Resolves to whether any did.
 */
export async function rejoin(peers: readonly KnownPeer[], parts: RejoinParts): Promise<boolean> {
  const shuffled = [...peers];
  shuffle(shuffled, parts.random);
  for (const { name, endpoint } of shuffled) {
    if (!parts.isWanted()) return false;
    const peer = `${printable(name)}: ${formatEndpoint(endpoint)}`;
    const text = `serf: Attempting re-join to previously known node: ${peer}`;
    parts.log({ level: 'INFO', text });
    try {
      await parts.pushPull(endpoint);
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      parts.log({ level: 'DEBUG', text: `memberlist: failed to join ${peer}: ${error.message}` });
      continue;
    }
    parts.log({ level: 'INFO', text: `serf: Re-joined to previously known node: ${peer}` });
    return true;
  }
  if (parts.isWanted()) {
    parts.log({ level: 'WARN', text: 'serf: Failed to re-join any previously known node' });
  }
  return false;
}

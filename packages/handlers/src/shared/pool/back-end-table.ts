import { byCodePoint } from '@tserf/agent/experimental';
import { mayBeDown } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import {
  addressOf,
  type BackEnd,
  type BackEndOptions,
  backEndOf,
  onPublishedPorts,
} from './back-ends.js';
import { drainFilter } from './drain.js';
import { Losses } from './losses.js';

/**
 * Derives a pool's servers from the cluster's members. It is pure: the members and the time are
 * inputs.
 *
 * Members that leave or are drained are removed. So are members that fail, unless too many fail at
 * once, and those whose service is down, unless no other can serve. Only a stop empties the pool.
 */
export class BackEndTable {
  readonly #options: BackEndOptions;
  readonly #canBeEmpty: boolean;
  readonly #losses: Losses<BackEnd>;
  /** Sorted by name, with unique addresses. */
  #backEnds: readonly BackEnd[] = [];
  #isEmptied = false;

  /** @param canBeEmpty Whether a stop also removes the last servers. */
  constructor(options: BackEndOptions, { canBeEmpty = false } = {}) {
    this.#options = options;
    this.#canBeEmpty = canBeEmpty;
    this.#losses = new Losses(options.max_loss);
  }

  /** Whether the table is empty because of a stop, rather than because it has never had a server. */
  get isEmptied(): boolean {
    return this.#isEmptied;
  }

  /**
   * Updates the table from the result of `poolMembers`. Returns the servers, plus any problems
   * to report, such as invalid tags or failed servers that are being kept.
   *
   * @param stopped See `stoppedMembers`.
   */
  update(selected: readonly SerfMember[], nowMs: number, stopped: ReadonlySet<string> = new Set()) {
    if (this.#canBeEmpty && stopped.size > 0) {
      this.#isEmptied ||= this.#backEnds.length > 0 || stopped.size === selected.length;
      const isStarted = (name: string) =>
        !stopped.has(name) && selected.some((member) => member.name === name);
      this.#backEnds = this.#backEnds.filter(({ name }) => isStarted(name));
    }
    const problems: string[] = [];
    const { service, select = {} } = this.#options;
    const isDrained = drainFilter(
      selected.filter(({ status }) => status === 'alive'),
      service,
    );
    // Drained members don't count as lost, so `max_loss` never keeps them in the pool, even if they
    // are also down or have failed.
    const undrained = selected.filter((member) => !isDrained(member) && !stopped.has(member.name));
    const failed = undrained.filter(({ status }) => status === 'failed').map(({ name }) => name);
    const live = undrained.filter(({ status }) => status === 'alive');
    const down = live.filter(({ tags }) =>
      mayBeDown(tags, service ?? (select['role'] && tags['role']) ?? ''),
    );
    const alive = this.#read(
      live.filter((member) => !down.includes(member)),
      problems,
    );
    const out = new Set([...failed, ...down.map(({ name }) => name)]);
    // A failure may be the fault of this node's network, but a member that is down says so itself.
    const lost = this.#losses
      .update(this.#backEnds, alive.length, out, nowMs)
      .filter(({ name }) => alive.length === 0 || failed.includes(name));
    // Servers that are down already show as an outage, so reporting them would alert twice.
    if (lost.some(({ name }) => failed.includes(name))) {
      const size = new Set([...alive, ...down, ...lost].map(({ name }) => name)).size;
      problems.push(
        `${lost.length} of ${size} servers failed at the same time, so they are being kept in the pool (if they are gone for good, run tserf force-leave NAME)`,
      );
    }
    const isEmpty = alive.length + lost.length === 0;
    const kept = onPublishedPorts(isEmpty ? this.#backEnds : lost, selected, this.#options);
    this.#backEnds = dedupeByAddress(alive, kept, problems);
    this.#isEmptied &&= this.#backEnds.length === 0;
    // A pool also runs empty in a deploy or a reboot, and the status reports it if that lasts.
    const isPlanned = selected.length > 0 && live.length + failed.length === 0;
    if (isEmpty && !isPlanned) problems.push(this.#emptyProblem());
    return { backEnds: this.#backEnds, problems };
  }

  /**
   * Takes over the servers that a balancer has kept since before the plugin started, so that they
   * follow their ports. Does nothing unless each address belongs to exactly one member, because the
   * others would be removed.
   */
  inherit(addresses: readonly Pick<BackEnd, 'host' | 'port'>[], selected: readonly SerfMember[]) {
    const known = this.#read(selected, []);
    const owners = addresses.map(({ host }) => known.filter((backEnd) => backEnd.host === host));
    if (owners.every(({ length }) => length === 1)) this.#backEnds = [...new Set(owners.flat())];
  }

  #read(members: readonly SerfMember[], problems: string[]): BackEnd[] {
    return members.flatMap((member) => {
      try {
        return backEndOf(member, this.#options) ?? [];
      } catch (error) {
        problems.push((error as Error).message);
        return [];
      }
    });
  }

  #emptyProblem(): string {
    const { select = {}, service = 'any tags' } = this.#options;
    const tags = Object.entries(select).map(([tag, value]) => `${tag}=${value}`);
    const reason = `no live member with ${tags.join(', ') || service} can serve`;
    return this.#backEnds.length === 0
      ? reason
      : `${reason}; keeping the last known servers in the pool`;
  }
}

/**
 * Deduplicates servers by address, because one server cannot have two weights. Live servers take
 * priority over lost ones.
 */
function dedupeByAddress(
  alive: readonly BackEnd[],
  lost: readonly BackEnd[],
  problems: string[],
): BackEnd[] {
  const byAddress = new Map<string, BackEnd>();
  for (const backEnd of [...alive.toSorted(byName), ...lost]) {
    const address = addressOf(backEnd);
    const duplicate = byAddress.get(address);
    if (duplicate === undefined) byAddress.set(address, backEnd);
    else if (!lost.includes(backEnd))
      problems.push(
        `${backEnd.name} is ignored: ${duplicate.name} has the same address, ${address}`,
      );
  }
  return [...byAddress.values()].sort(byName);
}

function byName(a: BackEnd, b: BackEnd): number {
  return byCodePoint(a.name, b.name);
}

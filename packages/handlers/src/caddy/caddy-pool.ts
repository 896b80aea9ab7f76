import {
  createMutex,
  joinHostPort,
  type PoolSite,
  type ReadOccasion,
} from '@tserf/agent/experimental';
import { publishedPorts } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { addressOf, type BackEnd, parseAddress, unnamedBackEnd } from '../shared/pool/back-ends.js';
import type { PoolTarget } from '../shared/pool/pool-keeper.js';
import type { PoolContents, ServerUse } from '../shared/pool/pool-report.js';
import { Reachability } from '../shared/pool/reachability.js';
import type { Caddy } from './caddy.js';
import { hasLocalListener, type LocalPorts, localHost } from './local-ports.js';
import { Markers, serverLimit } from './markers.js';

/** The servers to which Caddy sends the requests for one service. */
export class CaddyPool implements PoolTarget {
  readonly name: string;
  readonly intervalMs = 1_000;
  readonly canBeEmpty = true;
  readonly service: string;
  readonly markers: Markers;
  sites: () => readonly PoolSite[] = () => [];
  readonly #caddy: Caddy;
  readonly #localPorts: LocalPorts;
  readonly #members: () => readonly SerfMember[];
  /** Caddy can only check upstreams that are constant. */
  readonly #reachability = new Reachability();
  readonly #exclusively = createMutex();
  #given: readonly BackEnd[] = [];
  #wanted: readonly BackEnd[] = [];
  #used: readonly BackEnd[] = [];

  constructor(
    service: string,
    caddy: Caddy,
    localPorts: LocalPorts,
    members: () => readonly SerfMember[],
  ) {
    // The name of a pool has at most 64 characters.
    this.name = `caddy-${service}`.slice(-64);
    this.service = service;
    this.markers = new Markers(caddy.dir, service);
    this.#caddy = caddy;
    this.#localPorts = localPorts;
    this.#members = members;
  }

  /** Whether Caddy has been given a server that accepts connections. */
  get hasServer(): boolean {
    return this.#used.some((backEnd) => this.#reachability.isReachable(backEnd));
  }

  uses(node: string): boolean {
    return this.#used.some(({ name }) => name === node);
  }

  async apply(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<boolean> {
    if (!this.#caddy.hasDir) return false;
    this.#given = backEnds;
    // The app may have got its port back just now.
    if (backEnds.some((each) => this.#intruderAt(addressOf(each)))) await this.#localPorts.update();
    const isTaken = this.#takenFilter();
    const isFree = (backEnd: BackEnd) => !isTaken(addressOf(backEnd));
    const wanted = backEnds.filter(isFree).slice(0, serverLimit);
    const candidates = [...wanted, ...this.#used.filter(isFree)];
    await this.#reachability.check(candidates, signal);
    signal.throwIfAborted();
    const reachable = candidates.filter((backEnd) => this.#reachability.isReachable(backEnd));
    // A server keeps its old port until the new one is reachable, since a firewall may block that.
    const usable = wanted.flatMap(({ name }) => reachable.find((it) => it.name === name) ?? []);
    const used = usable.length > 0 ? usable : wanted;
    return this.#exclusively(async () => {
      const hasChanged = await this.markers.write(used.map(addressOf));
      this.#wanted = wanted;
      this.#used = used;
      return hasChanged;
    });
  }

  async listed(): Promise<readonly BackEnd[]> {
    const marked = await this.#exclusively(() => this.markers.recent());
    return marked.map((address) => unnamedBackEnd(parseAddress(address)));
  }

  /** A pool keeps its only server in any case, so it is enough to see that a local one listens. */
  async isSettled(): Promise<boolean> {
    const [server, ...others] = this.#given;
    if (server?.host !== localHost || others.length > 0) return false;
    if (!this.#reachability.isReachable(server)) return false;
    const marked = await this.#exclusively(() => this.markers.recent());
    return marked.join() === addressOf(server) && hasLocalListener(server.port);
  }

  async read(signal: AbortSignal, occasion: ReadOccasion): Promise<PoolContents> {
    // Until then, Caddy would answer for the previous sites, and `tserf setup` would go by that.
    if (!this.#caddy.hasOutcome) throw new Error('its plugin is starting');
    const reason = await this.#caddy.whyUnrouted(this.service, signal);
    if (reason !== undefined) return { state: 'down', reason };
    const marked = await this.#exclusively(() =>
      occasion === 'routine' ? this.markers.recent() : this.markers.read(),
    );
    const servers = new Map<string, ServerUse>();
    for (const address of [...marked, ...this.#wanted.map(addressOf)]) {
      const problem = this.#reachability.problemOf(address);
      const state = marked.includes(address) ? 'used' : 'checking';
      servers.set(address, problem ? { state: 'rejected', reason: problem } : { state });
    }
    for (const wanted of this.#wanted) {
      const old = this.#used.find(({ name, port }) => name === wanted.name && port !== wanted.port);
      const reason = this.#reachability.problemOf(addressOf(wanted));
      if (old !== undefined) servers.set(addressOf(old), { state: 'used', reason });
    }
    for (const address of this.#given.map(addressOf)) {
      const app = this.#intruderAt(address);
      if (app === undefined) continue;
      const reason = `the app ${app} has taken ${address} (if ${this.service} is part of it, set 'owners')`;
      servers.set(address, { state: 'rejected', reason });
    }
    const isFull = this.#wanted.length === serverLimit;
    const whyFull = isFull ? `a site can have at most ${serverLimit} servers` : undefined;
    return { state: 'up', servers, whyFull };
  }

  /** A pool keeps its last server, but a site must not show the next app that gets that port. */
  dropTakenPorts(): Promise<void> {
    return this.#exclusively(async () => {
      const marked = await this.markers.recent();
      const isTaken = this.#takenFilter();
      const kept = marked.filter((address) => !isTaken(address));
      if (kept.length < marked.length) await this.markers.write(kept);
    });
  }

  /** Whether the service runs somewhere, but its markers have yet to be written. */
  async isUnfilled(): Promise<boolean> {
    const isRunning = this.#members().some(({ tags }) => publishedPorts(tags).has(this.service));
    return (await this.#exclusively(() => this.markers.recent())).length === 0 && isRunning;
  }

  /** Returns a predicate for whether another app publishes an address, or listens on it. */
  #takenFilter(): (address: string) => boolean {
    const live = this.#members().filter(({ status }) => status === 'alive');
    const published = new Set(
      live.flatMap(({ address, tags }) => {
        const ports = publishedPorts(tags);
        const others = [...ports.values()].filter((port) => port !== ports.get(this.service));
        return others.map((port) => joinHostPort(address, port));
      }),
    );
    return (address) => published.has(address) || this.#intruderAt(address) !== undefined;
  }

  #intruderAt(address: string): string | undefined {
    const [host, port] = address.split(':');
    return host === localHost ? this.#localPorts.intruderOn(Number(port), this.service) : undefined;
  }
}

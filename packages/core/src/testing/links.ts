import { joinHostPort } from '../common/host-port.js';
import { after, pause, type Timer } from '../common/timer.js';
import type { World } from '../engine/world.js';
import { type Connection, ConnectionError } from '../net/connection.js';
import type { Endpoint } from '../wire/endpoint.js';

/** The state of the network between members, which are known by their names. */
export class Links {
  /** Members can reach each other if they have the same side. Unlisted ones share one. */
  #sides = new Map<string, number>();
  readonly #delaysMs = new Map<string, number>();
  readonly #connections = new Set<LinkConnection>();
  readonly #stopping = new AbortController();

  isOpen(one: string, other: string): boolean {
    return this.#sides.get(one) === this.#sides.get(other);
  }

  delayMsOf(one: string, other: string): number {
    return this.#delaysMs.get(pairOf(one, other)) ?? 0;
  }

  /** Replaces the partition, and breaks the connections that cross the new one. */
  split(groups: readonly (readonly string[])[]): void {
    this.#sides = new Map(groups.flatMap((group, side) => group.map((name) => [name, side])));
    this.#break(({ from, to }) => !this.isOpen(from, to));
  }

  /** Breaks a member's connections, along with what is on its way. */
  disconnect(name: string): void {
    this.#break(({ from, to }) => from === name || to === name);
  }

  delay(one: string, other: string, delayMs: number): void {
    this.#delaysMs.set(pairOf(one, other), delayMs);
  }

  removeDelays(): void {
    this.#delaysMs.clear();
  }

  /** Drops what is on its way, so that no timer is left. */
  stop(): void {
    this.#stopping.abort();
    this.#break(() => true);
  }

  /**
   * Returns the network functions of one member.
   *
   * @param nameAt Returns `undefined` for an address outside of the test, which is left alone.
   * @param isUp Whether the member can still send.
   */
  of(
    from: string,
    world: World,
    nameAt: (endpoint: Endpoint) => string | undefined,
    isUp: () => boolean,
  ): Pick<World, 'send' | 'dial'> {
    const reaches = (to: string) => isUp() && this.isOpen(from, to);
    return {
      send: (packet, endpoint, failed) => {
        const to = nameAt(endpoint) ?? from;
        const delayMs = this.delayMsOf(from, to);
        const send = (bytes: Uint8Array) => reaches(to) && world.send(bytes, endpoint, failed);
        if (delayMs === 0) send(packet);
        else world.at(world.nowMs() + delayMs, send.bind(undefined, packet.slice()));
      },
      dial: async (endpoint, timeoutMs) => {
        const to = nameAt(endpoint) ?? from;
        const delayMs = this.delayMsOf(from, to);
        if (delayMs > 0) await pause(2 * delayMs, this.#stopping.signal);
        if (!reaches(to)) throw unreachable('dial', endpoint);
        const inner = await world.dial(endpoint, timeoutMs);
        const connection = new LinkConnection(
          inner,
          { from, to },
          () => this.delayMsOf(from, to),
          this.#connections,
        );
        if (!reaches(to)) connection.break();
        return connection;
      },
    };
  }

  #break(isAffected: (ends: Ends) => boolean): void {
    for (const connection of this.#connections) if (isAffected(connection.ends)) connection.break();
  }
}

interface Ends {
  readonly from: string;
  readonly to: string;
}

/** The dialing end of a connection. It delays both directions, and keeps each in order. */
class LinkConnection implements Connection {
  readonly ends: Ends;
  readonly remote: Endpoint;
  readonly #inner: Connection;
  readonly #delayMs: () => number;
  readonly #open: Set<LinkConnection>;
  readonly #outgoing = new DelayLine();
  readonly #broken = new AbortController();

  constructor(inner: Connection, ends: Ends, delayMs: () => number, open: Set<LinkConnection>) {
    this.ends = ends;
    this.remote = inner.remote;
    this.#inner = inner;
    this.#delayMs = delayMs;
    this.#open = open.add(this);
  }

  async read(missingBytes?: number): Promise<Uint8Array | undefined> {
    const chunk = await this.#inner.read(missingBytes).catch((error) => {
      if (!this.#broken.signal.aborted) throw error;
    });
    if (this.#delayMs() > 0) await pause(this.#delayMs(), this.#broken.signal);
    // An end of the stream would look like the end of the member's process.
    if (this.#broken.signal.aborted) throw unreachable('read', this.remote);
    return chunk ?? undefined;
  }

  async write(...pieces: readonly Uint8Array[]): Promise<void> {
    if (this.#broken.signal.aborted) throw unreachable('write', this.remote);
    if (this.#outgoing.isEmpty && this.#delayMs() === 0) return this.#inner.write(...pieces);
    // The writer may free its pieces. If the stream has failed by then, reading reports that.
    const copy = Buffer.concat(pieces);
    this.#outgoing.add(this.#delayMs(), () => this.#inner.write(copy).catch(() => undefined));
  }

  expireAfter(timeoutMs: number): void {
    this.#inner.expireAfter(timeoutMs);
  }

  keepAlive(idleMs: number): void {
    this.#inner.keepAlive(idleMs);
  }

  finish(): void {
    this.#closeAfterWrites(() => this.#inner.finish());
  }

  destroy(): void {
    this.#closeAfterWrites(() => this.#inner.destroy());
  }

  break(): void {
    this.#broken.abort();
    this.#outgoing.clear();
    this.destroy();
  }

  #closeAfterWrites(close: () => void): void {
    const end = () => {
      this.#open.delete(this);
      close();
    };
    if (this.#outgoing.isEmpty) end();
    else this.#outgoing.add(this.#delayMs(), end);
  }
}

/** Runs steps in order, each no sooner than its delay. */
class DelayLine {
  readonly #steps: { readonly dueMs: number; readonly run: () => void }[] = [];
  #timer: Timer | undefined;

  get isEmpty(): boolean {
    return this.#steps.length === 0;
  }

  add(delayMs: number, run: () => void): void {
    if (this.#steps.push({ dueMs: performance.now() + delayMs, run }) === 1) this.#advance();
  }

  clear(): void {
    this.#steps.length = 0;
    this.#timer?.cancel();
  }

  #advance(): void {
    for (let [step] = this.#steps; step !== undefined; [step] = this.#steps) {
      const leftMs = step.dueMs - performance.now();
      if (leftMs > 0) {
        this.#timer = after(leftMs, () => this.#advance());
        return;
      }
      this.#steps.shift();
      step.run();
    }
  }
}

function pairOf(one: string, other: string): string {
  return JSON.stringify([one, other].sort());
}

function unreachable(step: string, { host, port }: Endpoint): ConnectionError {
  const text = `${step} tcp ${joinHostPort(host, port)}: no route to host`;
  return new ConnectionError(text, { code: 'EHOSTUNREACH' });
}

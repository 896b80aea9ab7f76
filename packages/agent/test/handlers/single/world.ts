import {
  type ClusterEvent,
  IncomingRequest,
  Owners,
  QueryResponse,
  RequestError,
  type SerfMember,
  UserEvent,
} from '@tserf/core';
import { Ownership, pause, reachesLeaving } from '@tserf/core/internal';
import { vi } from 'vitest';
import type { DropReason } from '../../../src/handlers/drops.js';
import type { RunOutcome, SingleOptions } from '../../../src/handlers/single/single-handler.js';
import { SingleHandlers } from '../../../src/handlers/single/single-handlers.js';
import { testMember } from '../../../src/testing/index.js';

const handlerName = 'job';

/** Member names in the handler's failover order. */
export const [a = '', b = '', c = '', d = '', e = '', f = '', g = ''] = new Owners(
  [...'abcdefg'].map((name) => ({ name })),
)
  .ownersOf(handlerName)
  .map(({ name }) => name);

/** `legacy` is an agent of tserf 0.1.0, and `plain` a current one without the handler. */
export type Kind = 'agent' | 'plain' | 'library' | 'legacy' | 'serf';

export interface Run {
  readonly process: Process;
  readonly what: string;
  readonly startedMs: number;
  finishedMs?: number;
}

export const run = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** Runs the real `SingleHandlers` of several members in virtual time. Gossip is only modeled. */
export class World {
  readonly runs: Run[] = [];
  readonly drops: { readonly member: string; readonly reason: DropReason }[] = [];
  readonly log: string[] = [];
  readonly processes = new Map<string, Process>();
  options: Partial<Pick<SingleOptions, 'concurrency' | 'queueLimit' | 'quorum'>> = {};
  /** How long a run takes. */
  runMs = (_what: string, _process: Process) => 10;
  /** How long a request or its response takes. */
  latencyMs = () => 1;
  canReach = (_from: string, _to: string) => true;
  /** Whether a run ends without being finished. */
  isInterrupted = () => false;
  requests = 0;
  #ltime = 0;

  /** Starts members that know each other, and waits until they have talked. */
  static async of(members: readonly string[], kinds: Record<string, Kind> = {}): Promise<World> {
    return new World().add(members, kinds);
  }

  async add(members: readonly string[], kinds: Record<string, Kind> = {}): Promise<this> {
    for (const name of members) this.introduce(await this.start(name, kinds[name]));
    await run(1_000);
    return this;
  }

  get(name: string): Process {
    const process = this.processes.get(name);
    if (process === undefined) throw new Error(`${name} is not running`);
    return process;
  }

  /** Starts a process that knows nobody, and owns nothing yet. */
  async start(name: string, kind: Kind = 'agent'): Promise<Process> {
    const process = new Process(this, name, kind);
    await process.singles.load();
    this.processes.set(name, process);
    process.reload(kind === 'agent');
    return process;
  }

  /** Makes a process and the others known to each other at once. */
  introduce(process: Process): void {
    for (const other of this.processes.values()) {
      process.see(other.member);
      other.see(process.member);
    }
    process.own(true);
  }

  /** Tells the other members of a change. */
  announce(name: string, changes: Partial<SerfMember>): void {
    for (const other of this.processes.values())
      if (other.name !== name) other.see({ ...other.seen(name), ...changes });
  }

  event(name: string, fields: Partial<ConstructorParameters<typeof UserEvent>[0]> = {}) {
    this.#ltime += 1;
    return { name, ltime: this.#ltime, ...fields };
  }

  /** Delivers a user event to these members, or to all. */
  send(event: string | ReturnType<World['event']>, to: Iterable<string> = this.processes.keys()) {
    const fields = typeof event === 'string' ? this.event(event) : event;
    for (const name of to) void this.get(name).take(new UserEvent(fields));
  }

  /** Such as `b: one`, for each run that has started. */
  get summary(): string[] {
    return this.runs.map(({ process, what }) => `${process.name}: ${what}`);
  }

  async request(from: Process, to: string, payload: unknown, options = {}): Promise<QueryResponse> {
    const { status } = from.seen(to);
    if (status !== 'alive' && !(status === 'leaving' && reachesLeaving in options))
      throw new RequestError('UNREACHABLE', to, status);
    const text = JSON.stringify(payload);
    if (text.length > 59_000) throw new Error('the request is too large');
    this.requests += 1;
    const timeout = pause(2_000).then(() => {
      throw new RequestError('TIMEOUT', to, 'no response');
    });
    timeout.catch(() => {});
    const carried = async (process: Process | undefined) => {
      await pause(this.latencyMs());
      if (!process?.isUp || !this.canReach(from.name, to)) await timeout;
      await process?.unblocked;
    };
    const exchange = async () => {
      const target = this.processes.get(to);
      const deadlineMs = performance.now() + 2_000;
      await from.unblocked;
      if (!from.isUp) await timeout;
      await carried(target);
      if (performance.now() > deadlineMs || target?.kind === 'serf') await timeout;
      if (target?.kind === 'library') throw new RequestError('NO_RESPONDER', to, 'no responder');
      const request = new IncomingRequest({ name: '', payload: text, from: from.name });
      const answer = target?.kind === 'legacy' ? undefined : target?.singles.respond(request);
      await carried(from);
      return new QueryResponse({ from: to, payload: answer && JSON.stringify(answer) });
    };
    return Promise.race([exchange(), timeout]);
  }
}

export class Process {
  readonly name: string;
  readonly kind: Kind;
  readonly singles: SingleHandlers;
  isUp = true;
  /** Pending while the main thread is blocked. */
  unblocked: Promise<void> | undefined;
  readonly #world: World;
  readonly #ownership: Ownership;
  #members: readonly SerfMember[];
  #isOwning = false;
  #isStopping = false;

  constructor(world: World, name: string, kind: Kind) {
    this.#world = world;
    this.name = name;
    this.kind = kind;
    this.#members = [{ ...testMember({ name }), ...(kind === 'serf' && { looksLikeSerf: true }) }];
    this.#ownership = new Ownership({
      members: () => this.#members,
      excluded: () => (this.#isOwning ? undefined : name),
      listenerFailed(error) {
        throw error;
      },
    });
    this.singles = new SingleHandlers({
      self: () => this.member,
      members: () => this.#members,
      log: (_, text) => void world.log.push(`${name}: ${text}`),
      peers: {
        ownersOf: (key) => this.#ownership.ownersOf(key),
        watchOwners: (options, listener) => this.#ownership.watchOwners(options, listener),
        request: (to, _name, payload, options) => world.request(this, String(to), payload, options),
      },
    });
  }

  get member(): SerfMember {
    return this.seen(this.name);
  }

  get handler() {
    return this.singles.get(handlerName);
  }

  seen(name: string): SerfMember {
    return this.#members.find((member) => member.name === name) ?? testMember({ name });
  }

  see(member: SerfMember): void {
    this.#members = [...this.#members.filter(({ name }) => name !== member.name), member];
    void this.#ownership.membersChanged();
  }

  own(isOwning: boolean): void {
    this.#isOwning = isOwning;
    void this.#ownership.membersChanged();
  }

  reload(hasHandler: boolean): void {
    const options: SingleOptions = {
      where: ({ tags }) => (tags['role'] === 'db' ? 'it is a database' : undefined),
      quorum: 1,
      concurrency: 1,
      queueLimit: 1_024,
      ...this.#world.options,
      accepts: () => true,
      run: (event) => this.#run(event),
      drop: (reason) => void this.#world.drops.push({ member: this.name, reason }),
    };
    this.singles.configure(new Map(hasHandler ? [[handlerName, options]] : []));
  }

  async take(event: ClusterEvent): Promise<boolean> {
    if (this.unblocked !== undefined) await this.unblocked;
    return (this.isUp && this.handler?.take(event)) ?? false;
  }

  /** Blocks the main thread. */
  block(ms: number): void {
    this.unblocked = pause(ms).then(() => {
      this.unblocked = undefined;
    });
  }

  crash(): void {
    this.isUp = false;
    if (this.#world.processes.get(this.name) === this) this.#world.processes.delete(this.name);
    // This only ends the timers. Nothing that it says gets anywhere.
    if (!this.#isStopping) void this.singles.stop();
  }

  /** As on SIGTERM. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.singles.stop();
    this.crash();
  }

  async #run(event: ClusterEvent): Promise<RunOutcome> {
    const what =
      'members' in event ? `${event.type} ${event.members.map(({ name }) => name)}` : event.name;
    if (!this.isUp) return 'unfinished';
    const run: Run = { process: this, what, startedMs: performance.now() };
    this.#world.runs.push(run);
    await pause(this.#world.runMs(what, this));
    await this.unblocked;
    if (!this.isUp || this.#isStopping || this.#world.isInterrupted()) return 'unfinished';
    run.finishedMs = performance.now();
    return 'finished';
  }
}

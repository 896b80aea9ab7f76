import type { IncomingRequest, SerfMember } from '@tserf/core';
import { handicapOf } from '@tserf/core/internal';
import type { ScheduleEvent } from '../../node/events/event-pattern.js';
import type { Peers } from '../../node/peers.js';
import type { Log } from '../../system/log/log-record.js';
import type { Supervise } from '../../system/supervisor.js';
import { askWitness, progressRequest } from '../single/witnesses.js';
import type { Schedule, ScheduleConfig } from './schedule.js';
import { type PeerReply, type Progress, Scheduler, type SchedulerOptions } from './scheduler.js';

/** An entry of `handlers:` that has a schedule, or a plugin's scheduled task. */
export interface ScheduledHandler {
  readonly name: string;
  readonly config: ScheduleConfig;
  readonly schedule: Schedule;
  readonly isSingle: boolean;
  /** See `SchedulerHost`. */
  candidates(): readonly string[];
  isReady?(): boolean;
  run(event: ScheduleEvent): Promise<boolean>;
  /** Called when a candidate has turned out to lack the schedule. */
  absent?(): void;
  /** Called once, when the schedule starts. The key identifies the handler and its schedule. */
  options?(key: string): SchedulerOptions | undefined;
}

interface SchedulesHost {
  self(): { readonly name: string };
  members(): readonly Pick<SerfMember, 'name' | 'tags'>[];
  readonly peers: Pick<Peers, 'request'>;
  readonly log: Log;
  readonly supervise: Supervise;
}

interface Active {
  handler: ScheduledHandler;
  readonly scheduler: Scheduler;
  /** Resolves when the scheduler has stopped, and its last run has finished. */
  readonly stopped: Promise<void>;
}

/** Manages the schedulers of an agent or a plugin, and connects them to those of other members. */
export class Schedules {
  readonly #host: SchedulesHost;
  readonly #request: string;
  #byKey = new Map<string, Active>();
  /** Schedulers removed by a reload whose last run has not finished yet. */
  readonly #removed = new Set<Active>();

  /** @param request The name of the request that other members pass to `respond`. */
  constructor(host: SchedulesHost, request = progressRequest) {
    this.#host = host;
    this.#request = request;
  }

  /**
   * Replaces the scheduled handlers. A handler whose name and schedule are unchanged keeps its
   * progress, so a reload neither repeats nor skips a run.
   */
  configure(handlers: readonly ScheduledHandler[]): void {
    const desired = new Map<string, ScheduledHandler>();
    for (const handler of handlers) {
      let key = keyOf(handler);
      // Make the key unique. Without `single`, several entries may share a name, for example when
      // the same script is listed with different `where` conditions.
      while (desired.has(key)) key += '+';
      desired.set(key, handler);
    }
    const before = this.#byKey;
    for (const [key, active] of before) if (!desired.has(key)) this.#remove(active);
    this.#byKey = new Map();
    for (const [key, handler] of desired) {
      const active = before.get(key) ?? this.#start(key, handler);
      active.handler = handler;
      this.#byKey.set(key, active);
    }
  }

  /**
   * Returns when a handler runs next, and which member is currently responsible for it. Returns
   * undefined if the handler has no schedule or no member matches.
   */
  nextRun(name: string): { readonly at: number; readonly member: string } | undefined {
    const [next] = [...this.#byKey.values()]
      .filter(({ handler }) => handler.name === name)
      .map(({ handler, scheduler }) => ({ at: scheduler.nextMs, member: handler.candidates()[0] }))
      .sort((a, b) => a.at - b.at);
    if (next?.member === undefined || next.at === Infinity) return undefined;
    return { at: next.at, member: next.member };
  }

  /** Returns a handler's scheduler. While a run from its previous schedule lasts, it is that one. */
  schedulerOf(name: string): Scheduler | undefined {
    const all = [...this.#removed, ...this.#byKey.values()];
    return all.find(({ handler }) => handler.name === name)?.scheduler;
  }

  /** Responds to `{ key, progress }`, with nothing if this node lacks that schedule. */
  respond(request: IncomingRequest): Progress | undefined {
    const { key, progress } = Object(request.json());
    const active = this.#byKey.get(key);
    if (!active?.handler.isSingle) return undefined;
    if (!isProgress(progress)) throw new Error('invalid progress');
    return active.scheduler.merge(progress);
  }

  stop(): void {
    this.configure([]);
  }

  #start(key: string, handler: ScheduledHandler): Active {
    const scheduler: Scheduler = new Scheduler(handler.schedule, {
      ...handler.options?.(key),
      name: handler.name,
      self: () => this.#host.self().name,
      candidates: () => active.handler.candidates(),
      unfit: () => this.#unfit(),
      isReady: () => active.handler.isReady?.() ?? true,
      exchange: async (member, progress) => {
        const reply = await this.#exchange(member, key, progress);
        if (reply === 'absent') active.handler.absent?.();
        return reply;
      },
      run: (event) => active.handler.run(event),
      log: this.#host.log,
      supervise: this.#host.supervise,
    });
    // Wait for any run that the handler started under its previous schedule.
    const previous = [...this.#removed].filter((old) => old.handler.name === handler.name);
    const stopped = Promise.all(previous.map((old) => old.stopped)).then(() => scheduler.start());
    const active: Active = { handler, scheduler, stopped };
    return active;
  }

  #remove(active: Active): void {
    active.scheduler.stop();
    this.#removed.add(active);
    void active.stopped.then(() => this.#removed.delete(active));
  }

  async #exchange(member: string, key: string, progress: Progress): Promise<PeerReply> {
    const reply = await askWitness(this.#host.peers, member, this.#request, { key, progress });
    if (reply.type === 'answered') return isProgress(reply.answer) ? reply.answer : 'silent';
    return reply.type === 'silent' ? 'silent' : 'absent';
  }

  #unfit(): ReadonlySet<string> {
    const unfit = this.#host.members().filter((member) => handicapOf(member) > 0);
    return new Set(unfit.map(({ name }) => name));
  }
}

/**
 * Returns the key under which members share progress. It includes the schedule, because progress on
 * an old schedule doesn't apply to a new one.
 */
function keyOf({ name, config, isSingle }: ScheduledHandler): string {
  const when = config.type === 'every' ? [config.intervalMs] : [config.expression, config.timezone];
  return JSON.stringify([name, isSingle, ...when]);
}

function isProgress(value: unknown): value is Progress {
  const { sinceMs, finishedMs, isRunning } = Object(value);
  const isTime = (ms: unknown) => Number.isSafeInteger(ms) && (ms as number) >= 0;
  return isTime(sinceMs) && isTime(finishedMs) && typeof isRunning === 'boolean';
}

import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { isSame, type Order, readOrder } from '../protocol/spec.js';
import { type Item, type StepContext, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';

/** Between two health checks. A service that was healthy has failed after two failed checks in a row. */
const checkMs = 1_000;

/** The step of a rollout that a change belongs to. */
const attemptSchema = z.object({
  key: z.string(),
  /** The ID of its order. */
  id: z.string(),
  /** How often this order has failed here before. */
  failures: z.int(),
});

export type Attempt = Readonly<z.output<typeof attemptSchema>>;

/** A change that has begun, so that it can go on after a crash. */
const tryingSchema = z.object({
  phase: z.enum(['place', 'start', 'check']),
  /** How often this phase has begun. */
  times: z.int(),
  isGoingBack: z.boolean(),
  attempt: attemptSchema.optional(),
  /** Why the node goes back by itself. */
  failure: z.object({ message: z.string(), output: z.string().optional() }).optional(),
});

interface Trying extends Readonly<z.output<typeof tryingSchema>> {
  /** Undefined: back to the state before the first order. */
  readonly order: Order | undefined;
}

const firstTry = (order: Order | undefined, isGoingBack = false): Trying => ({
  order,
  phase: 'place',
  times: 0,
  isGoingBack,
});

/** Orders are texts, as everywhere outside of the memory. */
const recordSchema = z.object({
  has: z.string().optional(),
  before: z.string().optional(),
  trying: tryingSchema.extend({ order: z.string().optional() }).optional(),
});

/** The resource that changes, and what its functions get. */
export interface Job extends StepContext {
  readonly resource: Item;
  readonly attempt?: Attempt | undefined;
}

const savedPrefix = 'resource ';

/** Under which name the host saves the state of an resource. */
const savedName = (resource: string) => `${savedPrefix}${resource}`;

/** The items of which this node had something at its last start. */
export function savedItems({ saved }: Pick<RolloutHost, 'saved'>): readonly string[] {
  const names = [...saved.keys()].filter((name) => name.startsWith(savedPrefix));
  return names.map((name) => name.slice(savedPrefix.length));
}

/** Changes the version of an resource on this node. After any failure, the version before runs again. One function runs at a time. */
export class ItemChanger {
  readonly #name: string;
  readonly #host: RolloutHost;
  #has: Order | undefined;
  #before: Order | undefined;
  #trying: Trying | undefined;
  /** Whether the service is out of use. */
  isOut = false;

  constructor(name: string, host: RolloutHost) {
    this.#name = name;
    this.#host = host;
    const record = readJson(recordSchema, host.saved.get(savedName(name)) ?? '{}');
    this.#has = readOrder(record?.has);
    this.#before = readOrder(record?.before);
    this.#trying = record?.trying && { ...record.trying, order: readOrder(record.trying.order) };
  }

  /** The order that has brought the present version. */
  get has(): Order | undefined {
    return this.#has;
  }

  /** The change that has begun, and not ended. */
  get unfinished(): Pick<Trying, 'attempt'> | undefined {
    return this.#trying;
  }

  /** The orders whose content must stay. */
  get orders(): readonly Order[] {
    const orders = [this.#has, this.#before, this.#trying?.order];
    return orders.filter((order) => order?.content !== undefined) as Order[];
  }

  async forget(): Promise<void> {
    this.#has = undefined;
    this.#before = undefined;
    await this.#save();
  }

  async apply(order: Order, job: Job): Promise<void> {
    await job.resource.prepare(order, job);
    // Fail now if the disk is full. A later failure would restart the service for nothing.
    await this.#host.write(savedName(this.#name), this.#record);
    await this.#change(firstTry(order), job);
  }

  /** Goes back from this order. Does nothing if the node has another version by now. */
  async undo(order: Order, job: Job): Promise<void> {
    if (isSame(this.#has, order)) await this.#change(firstTry(this.#before, true), job);
  }

  /** Checks the service once more. */
  async check(job: Job): Promise<void> {
    try {
      await this.#awaitHealth(job, {});
    } catch (error) {
      throw await this.#goBack(firstTry(this.#before), error, job);
    }
  }

  /**
   * Goes on after a crash. A command that was interrupted runs once more, never a third time. If the agent was stopped in an orderly way
   * meanwhile, maybe by the command itself, the command is not repeated.
   */
  async resume(job: Job): Promise<void> {
    const trying = this.#trying;
    if (trying === undefined) return;
    const isTriedOut = trying.times > 1;
    const next =
      isTriedOut && trying.phase !== 'place' ? { ...trying, phase: 'check' as const } : trying;
    const { failure } = trying;
    if (failure !== undefined)
      throw await this.#goBack(next, new StepError(failure.message, failure.output), job);
    if (isTriedOut && trying.phase === 'place')
      throw await this.#goBack(
        firstTry(this.#has),
        'the agent exited twice during the change',
        job,
      );
    await this.#change(next, job);
  }

  async #change(begun: Trying, job: Job): Promise<void> {
    try {
      await this.#switchTo(begun, job);
    } catch (error) {
      throw await this.#goBack(firstTry(this.#has), error, job);
    }
    await this.#confirm(begun.order);
  }

  async #switchTo(begun: Trying, job: Job): Promise<void> {
    const { order, phase, times, isGoingBack } = begun;
    const { resource } = job;
    const version = order?.content === undefined ? undefined : order;
    const step = { ...job, isGoingBack };
    const enter = (next: Trying['phase'], count: number) =>
      this.#try({ ...begun, phase: next, times: count, attempt: job.attempt });
    this.isOut = true;
    if (resource.drainMs !== undefined) await this.#host.drain(this.#name, true);
    // Drain after a crash, too: the agent joins before its plugins set their tags, so the node may be getting requests again.
    if (resource.drainMs !== undefined && phase !== 'check') {
      job.enter('draining');
      await this.#host.pause(resource.drainMs);
    }
    if (phase === 'place') {
      await enter('place', times + 1);
      await resource.place(version, step);
    }
    if (phase !== 'check') {
      await enter('start', phase === 'start' ? times + 1 : 1);
      try {
        await resource.start(version, step);
      } finally {
        // A command that ends the agent, such as 'systemctl restart tserf', has done its work.
        if (this.#host.signal.aborted) await enter('check', 0);
      }
    }
    await enter('check', 0);
    const { timeoutMs = 0, healthyForMs = 0 } = resource.health ?? {};
    const complaint = `not healthy after ${timeoutMs / 1_000} s`;
    await this.#awaitHealth(job, { patienceMs: timeoutMs, complaint });
    this.isOut = false;
    await this.#host.drain(this.#name, false);
    await this.#awaitHealth(job, { forMs: healthyForMs });
  }

  /** Resolves when the service has been healthy for `forMs`. Rejects when it has not been for `patienceMs`. */
  async #awaitHealth(
    { resource: { health }, enter }: Job,
    { forMs = 0, patienceMs = checkMs, complaint = 'healthy, but not for long' },
  ): Promise<void> {
    const { signal } = this.#host;
    let wasHealthy = false;
    let sinceMs = this.#host.nowMs();
    while (health !== undefined) {
      const problem = await health.check(signal).then(() => undefined, stepError);
      signal.throwIfAborted();
      const isHealthy = problem === undefined;
      if (isHealthy !== wasHealthy) sinceMs = this.#host.nowMs();
      wasHealthy = isHealthy;
      const passedMs = this.#host.nowMs() - sinceMs;
      if (isHealthy && passedMs >= forMs) return;
      if (!isHealthy && passedMs >= patienceMs) {
        const output = problem.output || (await health.output(signal));
        throw new StepError(`${complaint}: ${problem.message}`, output);
      }
      const seconds = `${Math.floor(passedMs / 1_000)} of ${forMs / 1_000} s`;
      enter(isHealthy ? `healthy for ${seconds}` : `not healthy yet: ${problem.message}`);
      await this.#host.pause(checkMs);
    }
  }

  /** Returns the error to report, which says what runs now. */
  async #goBack(back: Trying, cause: unknown, job: Job): Promise<StepError> {
    const { order } = back;
    const failure = stepError(cause);
    const { message, output } = failure;
    const { signal } = this.#host;
    // A plugin that stops has no time for it. The next start does it.
    if (signal.aborted) return failure;
    const enter = (phase: string) => job.enter(`rolling back: ${phase}`);
    let outcome =
      order === undefined
        ? 'it was the first version; if it replaced something, that is back'
        : `${order.version} runs again`;
    try {
      await this.#switchTo(
        { ...back, isGoingBack: true, failure: { message, output } },
        { ...job, enter },
      );
    } catch (error) {
      if (signal.aborted) return failure;
      outcome = `the version before fails, too: ${stepError(error).message}`;
    }
    this.isOut = false;
    await this.#confirm(order);
    return new StepError(`${message} (${outcome})`, output);
  }

  async #confirm(order: Order | undefined): Promise<void> {
    if (!isSame(this.#has, order)) [this.#before, this.#has] = [this.#has, order];
    this.#trying = undefined;
    await this.#save();
  }

  async #try(trying: Trying): Promise<void> {
    this.#trying = trying;
    await this.#save();
  }

  /** No new version is tried without a record, because nothing would take it back after a crash. */
  #save(): Promise<void> {
    const name = savedName(this.#name);
    if (this.#trying?.isGoingBack === false) return this.#host.write(name, this.#record);
    return tryToWrite(this.#host, name, this.#record);
  }

  get #record(): string {
    const trying = this.#trying && { ...this.#trying, order: this.#trying.order?.text };
    return JSON.stringify({ has: this.#has?.text, before: this.#before?.text, trying });
  }
}

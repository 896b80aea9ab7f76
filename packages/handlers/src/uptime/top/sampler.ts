import { distanceNanoseconds, onlyTserf, pause } from '@tserf/agent/plugin';
import type { MemberRecord, QueryUpdate, Received } from '@tserf/client';
import type { RecordSource, RpcClient } from '@tserf/command';
import { failureText, readLike } from '@tserf/command';
import type { Machine, TopRow } from './rows.js';

/** Coordinates change slowly. */
const rttIntervalMs = 10_000;

/**
 * The query that the plugin `uptime` answers. It goes to no event handler, and the logs of the members do not mention it. Agents of Serf
 * refuse to send it; they send `machine`, which is an ordinary query.
 */
const machineQuery = '_serf_tserf_machine';

/** A member that has not answered for so many questions in a row has no figures any more. */
const missedAnswers = 3;

interface Answer {
  readonly machine: Machine;
  readonly round: number;
}

/** Collects what `tserf top` shows. */
export class Sampler {
  readonly #client: RpcClient;
  readonly #onChange: () => void;
  #members: readonly MemberRecord[] = [];
  readonly #answers = new Map<string, Answer>();
  #rtts: ReadonlyMap<string, number> = new Map();
  /** Questions that have ended. */
  #rounds = 0;
  #isSerfAgent = false;

  constructor(client: RpcClient, onChange: () => void) {
    this.#client = client;
    this.#onChange = onChange;
  }

  get rows(): TopRow[] {
    return this.#members.map((member) => {
      const isAlive = member.status === 'alive';
      return {
        member,
        machine: isAlive ? this.#answers.get(member.name)?.machine : undefined,
        rttMs: isAlive ? this.#rtts.get(member.name) : undefined,
      };
    });
  }

  /** Whether all members were asked, and none has the plugin that answers. */
  get isPluginMissing(): boolean {
    return this.#rounds > 0 && this.#answers.size === 0;
  }

  /** Collects everything once. */
  async sampleOnce(): Promise<void> {
    await this.#readMembers();
    await Promise.all([this.#askMachines(), this.#readRtts()]);
  }

  /** Collects until `signal` is aborted. Rejects when the connection to the agent is lost. */
  async run(intervalMs: number, signal: AbortSignal): Promise<void> {
    const repeat = async (pauseMs: number, work: () => Promise<void>) => {
      while (!signal.aborted) {
        await work();
        await pause(pauseMs, signal);
      }
    };
    await this.#readMembers();
    await Promise.all([
      repeat(intervalMs, () => this.#readMembers()),
      repeat(intervalMs, () => this.#askMachines()),
      repeat(rttIntervalMs, () => this.#readRtts()),
    ]);
  }

  async #readMembers(): Promise<void> {
    this.#members = await this.#client.members();
    this.#onChange();
  }

  async #askMachines(): Promise<void> {
    const round = this.#rounds;
    for await (const update of await this.#openQuery()) {
      const machine = update.type === 'response' ? machineOf(update) : undefined;
      if (machine === undefined) continue;
      this.#answers.set(update.from, { machine, round });
      this.#onChange();
    }
    this.#rounds += 1;
    for (const [name, answer] of this.#answers)
      if (this.#rounds - answer.round > missedAnswers) this.#answers.delete(name);
    this.#onChange();
  }

  async #openQuery(): Promise<RecordSource<QueryUpdate>> {
    if (!this.#isSerfAgent) {
      const { refusals } = await import('@tserf/client/protocol');
      const options = { early: true, filterTags: onlyTserf };
      try {
        return await this.#client.query(machineQuery, undefined, options);
      } catch (error) {
        if (failureText(error) !== refusals.reservedQueryName) throw error;
        this.#isSerfAgent = true;
      }
    }
    return this.#client.query('machine', undefined, { early: true });
  }

  async #readRtts(): Promise<void> {
    const own = (await this.#client.stats())['agent']?.['name'] ?? '';
    const names = this.#members.filter(({ status }) => status === 'alive').map(({ name }) => name);
    const origin = await this.#client.coordinate(own);
    const rtts = new Map<string, number>();
    await Promise.all(
      names.map(async (name) => {
        const coordinate = await this.#client.coordinate(name);
        if (origin === undefined || coordinate === undefined) return;
        if (coordinate.vec.length !== origin.vec.length) return;
        rtts.set(name, name === own ? 0 : distanceNanoseconds(origin, coordinate) / 1e6);
      }),
    );
    this.#rtts = rtts;
    this.#onChange();
  }
}

/** Undefined when the answer is from another program: any may answer a query of this name. */
function machineOf(answer: Received): Machine | undefined {
  const usage = { used: 0, total: 0 };
  const sample = { uptime: 0, load: [0], cores: 0, memory: usage, 'disk?': usage };
  const machine = readLike<typeof sample>(answer.text, sample);
  return machine && { ...machine, load: machine.load[0] ?? 0 };
}

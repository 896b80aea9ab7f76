import { distanceNanoseconds, pause, readJson } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';
import type { MemberRecord } from '@tserf/client';
import type { RpcClient } from '@tserf/command';
import { machineSchema, protocol } from '../protocol.js';
import { isSerfAgentRefusal } from '../serf-agent.js';
import type { Machine, TopRow } from './rows.js';

/** Round-trip times are refreshed infrequently, because coordinates change slowly. */
const rttIntervalMs = 10_000;

/** A member's metrics are dropped after it misses this many consecutive queries. */
const missedResponseLimit = 3;

interface Sample {
  readonly machine: Machine;
  readonly round: number;
}

/** Collects what `tserf top` shows. */
export class Sampler {
  readonly #client: RpcClient;
  readonly #onChange: () => void;
  #members: readonly MemberRecord[] = [];
  readonly #samples = new Map<string, Sample>();
  #rtts: ReadonlyMap<string, number> = new Map();
  /** The number of completed query rounds. */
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
        machine: isAlive ? this.#samples.get(member.name)?.machine : undefined,
        rttMs: isAlive ? this.#rtts.get(member.name) : undefined,
      };
    });
  }

  /** Whether all members were queried and none runs the uptime plugin. */
  get isPluginMissing(): boolean {
    return this.#rounds > 0 && this.#samples.size === 0;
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
    for await (const [
      from,
      { uptime, load, cores, memory, disk, ...versions },
    ] of this.#replies()) {
      const machine = {
        uptime,
        load: load[0] ?? 0,
        cores,
        memory,
        ...(disk && { disk }),
        ...versions,
      };
      this.#samples.set(from, { machine, round });
      this.#onChange();
    }
    this.#rounds += 1;
    for (const [name, sample] of this.#samples)
      if (this.#rounds - sample.round > missedResponseLimit) this.#samples.delete(name);
    this.#onChange();
  }

  async *#replies(): AsyncGenerator<[from: string, z.output<typeof machineSchema>]> {
    if (!this.#isSerfAgent) {
      try {
        for await (const reply of this.#client.ask(protocol.queries.machine, {}))
          if (reply.status === 'ok') yield [reply.from, reply.output];
        return;
      } catch (error) {
        if (!isSerfAgentRefusal(error)) throw error;
        this.#isSerfAgent = true;
      }
    }
    // Validate the response, because any script may respond to an ordinary query with this name.
    for await (const update of await this.#client.query('machine', undefined, { early: true })) {
      const machine = update.type === 'response' ? readJson(machineSchema, update.text) : undefined;
      if (machine !== undefined) yield [update.from, machine];
    }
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

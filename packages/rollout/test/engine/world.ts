import { createHash } from 'node:crypto';
import { Engine } from '../../src/engine/engine.js';
import type { Member, RolloutHost } from '../../src/host/host.js';
import type { ManagedResource } from '../../src/host/managed-resource.js';
import type { Answer, Message } from '../../src/protocol/messages.js';
import type { Spec } from '../../src/protocol/spec.js';
import { StepError } from '../../src/resource/resource.js';
import { fakeOperators } from './victim.js';

export const second = 1_000;
export const minute = 60_000;

/** The only resource of the simulation. */
export const resource = 'shop';

function hash(text: string): number {
  return createHash('sha256').update(text).digest().readUInt32BE();
}

/** Virtual time, and chance from a seed. */
export class Clock {
  nowMs = 0;
  /** The next one is the last. */
  readonly #events: { readonly atMs: number; readonly happen: () => void }[] = [];
  #dice: number;

  constructor(seed: number) {
    this.#dice = 1 + (hash(`seed ${seed}`) % 2_147_483_646);
  }

  random(): number {
    this.#dice = (48_271 * this.#dice) % 2_147_483_647;
    return this.#dice / 2_147_483_647;
  }

  chance(share: number): boolean {
    return this.random() < share;
  }

  between(low: number, high: number): number {
    return low + this.random() * (high - low);
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[Math.floor(this.between(0, values.length))] as Value;
  }

  newId(): string {
    return Math.floor(this.between(0, 2 ** 52)).toString(36);
  }

  after(ms: number, happen: () => void): void {
    const atMs = this.nowMs + ms;
    const index = this.#events.findLastIndex((event) => event.atMs > atMs) + 1;
    this.#events.splice(index, 0, { atMs, happen });
  }

  async runUntil(endMs: number): Promise<void> {
    for (let next = this.#events.pop(); next !== undefined; next = this.#events.pop()) {
      if (next.atMs > endMs) {
        this.#events.push(next);
        break;
      }
      this.nowMs = next.atMs;
      next.happen();
      // All promises that are resolved by now go on.
      await new Promise(setImmediate);
    }
    this.nowMs = endMs;
  }
}

interface Recorded {
  readonly to: SimulatedNode;
  deliver(): void;
}

/** A network of nodes that loses, delays and repeats messages, and falls into two parts. */
export class World {
  readonly clock: Clock;
  /** Whether the nodes take signed specs only. */
  readonly isSigned: boolean;
  readonly nodes: readonly SimulatedNode[];
  readonly recorded: Recorded[] = [];
  /** Each version that does not work, with the node that tried it first. */
  readonly badVersions = new Map<string, string | undefined>();
  readonly counts = new Map<string, number>();
  /** Called for each line of the story, if somebody wants it. */
  readonly #tell: ((line: string) => void) | undefined;

  constructor(seed: number, size: number, tell?: (line: string) => void) {
    this.clock = new Clock(seed);
    this.isSigned = seed % 3 === 0;
    this.#tell = tell;
    this.nodes = Array.from({ length: size + 2 }, (_, index) => {
      const tags = index < size ? { role: 'web', zone: index % 3 ? 'b' : 'a' } : { role: 'ops' };
      return new SimulatedNode(this, `n${index}`, tags);
    });
  }

  count(what: string, detail = ''): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.tell(`${what} ${detail}`);
  }

  tell(line: string): void {
    this.#tell?.(`${(this.clock.nowMs / second).toFixed(1).padStart(8)} ${line}`);
  }

  node(name: string): SimulatedNode | undefined {
    return this.nodes.find((node) => node.name === name);
  }

  /** The lists of members lag behind. */
  membersChange(): void {
    for (const one of this.nodes)
      for (const other of this.nodes) {
        const isAlive = reaches(one, other);
        if (one === other || one.sees.has(other.name) === isAlive) continue;
        const ms = isAlive ? this.clock.between(200, 5_000) : this.clock.between(5_000, 30_000);
        this.clock.after(ms, () => {
          if (!one.isUp || one.sees.has(other.name) === isAlive || reaches(one, other) !== isAlive)
            return;
          one.sees[isAlive ? 'add' : 'delete'](other.name);
          if (isAlive) one.engine?.membersJoined();
        });
      }
  }

  send(from: SimulatedNode, to: SimulatedNode, deliver: () => void): void {
    const { clock } = this;
    if (clock.chance(0.003)) this.recorded.push({ to, deliver });
    if (from !== to && (to.isDeafTo.has(from) || clock.chance(0.05))) return;
    const ms =
      from === to ? 0 : clock.chance(0.02) ? clock.between(500, 10_000) : clock.between(1, 50);
    clock.after(ms, () => reaches(from, to) && deliver());
  }
}

function reaches(from: SimulatedNode, to: SimulatedNode): boolean {
  return from.isUp && to.isUp && from.side === to.side;
}

/** How long a member has to answer. */
const answerMs = 2 * second;

export class SimulatedNode {
  readonly name: string;
  tags: Readonly<Record<string, string>>;
  engine: Engine | undefined;
  isUp = false;
  /** The part of the network in which it is. */
  side = 0;
  readonly sees = new Set<string>();
  readonly isDeafTo = new Set<SimulatedNode>();
  /** Survives a crash. */
  disk = new Map<string, string>();
  /** The version that runs, and whether its service answers. */
  running: Spec | undefined;
  isServing = true;
  /** It has failed by itself or crashed in the middle of a change, and has not been healthy since. */
  isExcused = false;
  isChangedByHand = false;
  isDiskFull = false;
  clockErrorMs: number;
  /** Why it refuses all specs. */
  refusal: string | undefined;
  readonly #world: World;
  readonly #usedSpecs = new Set<string>();
  /** What belongs to an earlier life never goes on. */
  #life = 0;

  constructor(world: World, name: string, tags: Readonly<Record<string, string>>) {
    this.#world = world;
    this.name = name;
    this.tags = tags;
    const { clock } = world;
    // Signed specs need clocks that agree within five minutes.
    const limitMs = (world.isSigned ? 2 : 60) * minute;
    this.clockErrorMs = clock.chance(0.2) ? clock.between(-1, 1) * limitMs : 0;
  }

  start(): void {
    if (this.isUp) return;
    this.isUp = true;
    this.#life += 1;
    this.sees.clear();
    const life = this.#life;
    void Engine.open(this.#host()).then((engine) => {
      if (this.#life !== life) return;
      this.engine = engine;
      engine.start();
    });
    this.#world.membersChange();
  }

  /** Ends without a word, and starts again after this time. */
  crash(ms: number): void {
    if (this.isUp) this.#world.clock.after(ms, () => this.start());
    this.isUp = false;
    this.isExcused ||= !this.isServing;
    this.#life += 1;
    this.engine = undefined;
    this.#world.membersChange();
  }

  #host(): RolloutHost {
    const life = this.#life;
    const world = this.#world;
    const { clock } = world;
    const isAlive = () => this.#life === life;
    const pause = (ms: number) =>
      new Promise<void>((resolve) => clock.after(ms, () => isAlive() && resolve()));
    const member = (node: SimulatedNode): Member => ({
      name: node.name,
      tags: node.tags,
      status: node === this || this.sees.has(node.name) ? 'alive' : 'failed',
    });
    const log = (text: string) => world.tell(`${this.name}: ${text}`);
    const shop = this.#resource(pause);
    const self = () => member(this);
    return {
      get self() {
        return self();
      },
      log: { debug: log, info: log, warn: log, error: log },
      members: () => world.nodes.map(member),
      operators: world.isSigned ? fakeOperators([], this.#usedSpecs) : undefined,
      action: () => 'deploy',
      resources: () => [],
      resource: () => (this.tags['role'] === 'web' ? shop : 'no such app here'),
      ask: (name, message) => this.#ask(name, message, isAlive),
      tellAll: (message) => this.#tellAll(message),
      ended: ({ action, result, reason }) => log(`${action} ${result} ${reason ?? ''}`),
      report: () => {},
      failure: () => undefined,
      clockMs: () => clock.nowMs + this.clockErrorMs,
      nowMs: () => clock.nowMs,
      pause,
      signal: new AbortController().signal,
      random: () => clock.random(),
      newId: () => clock.newId(),
      saved: new Map(this.disk),
      write: async (name, text) => {
        if (!isAlive()) return;
        if (text === undefined) this.disk.delete(name);
        else if (this.isDiskFull) throw new Error('no space left');
        else this.disk.set(name, text);
      },
      drain: async () => {},
    };
  }

  #ask(name: string, message: Message, isAlive: () => boolean): Promise<Answer | undefined> {
    const world = this.#world;
    const to = world.node(name);
    return new Promise((resolve) => {
      world.clock.after(answerMs, () => isAlive() && resolve(undefined));
      if (to === undefined || (to !== this && !this.sees.has(name))) return;
      world.send(this, to, () => {
        void to.engine
          ?.answer(message)
          .then((answer) => world.send(to, this, () => isAlive() && resolve(answer)));
      });
    });
  }

  #tellAll(message: Message): void {
    for (const node of this.#world.nodes)
      if (node !== this) this.#world.send(this, node, () => void node.engine?.answer(message));
  }

  /** An app whose bad versions never become healthy, or only for a moment. */
  #resource(pause: (ms: number) => Promise<void>): ManagedResource {
    const world = this.#world;
    const { clock, badVersions } = world;
    let sickMs = 0;
    return {
      refuses: async () => this.refusal,
      prepare: () => pause(clock.between(100, 3_000)),
      activate: async (spec) => {
        this.isServing = false;
        await pause(clock.between(100, 2_000));
        this.running = spec;
        this.isChangedByHand = false;
      },
      difference: async () => (this.isChangedByHand ? 'changed by hand' : undefined),
      start: async (spec) => {
        const { version = '' } = spec ?? {};
        const first = badVersions.get(version) ?? this.name;
        if (badVersions.has(version)) badVersions.set(version, first);
        if (first !== this.name)
          world.count('BROKEN a bad version on a second node', `${this.name} ${version}`);
        await pause((clock.chance(0.05) ? clock.between(30, 90) : clock.between(1, 12)) * second);
        const isBad = badVersions.has(version) || (spec !== undefined && clock.chance(0.005));
        sickMs = isBad
          ? clock.nowMs + (clock.chance(0.5) ? 0 : clock.between(1, 8) * second)
          : Number.POSITIVE_INFINITY;
        this.isServing = sickMs > clock.nowMs;
      },
      health: {
        timeoutMs: 5 * second,
        healthyForMs: 10 * second,
        watch: { every: 5 * second, failures: 3, recoveries: 2 },
        check: async () => {
          this.isServing = clock.nowMs < sickMs;
          this.isExcused = !this.isServing;
          if (!this.isServing) throw new StepError('it is sick');
        },
        output: async () => '',
      },
      drainMs: undefined,
      prune: async () => {},
      find: async () => undefined,
    };
  }
}

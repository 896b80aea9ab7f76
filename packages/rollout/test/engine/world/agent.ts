import { basename, dirname } from 'node:path';
import { LeaseTable, StateFiles, Supervisor } from '@tserf/agent/experimental';
import { Operators } from '@tserf/signing';
import pLimit from 'p-limit';
import type { AgentClock } from '../../../../agent/src/system/clock.js';
import { Engine } from '../../../src/engine/engine.js';
import type { Answer, RolloutHost } from '../../../src/host/host.js';
import { AgentInventory } from './agent-inventory.js';
import { AgentMaintenance } from './agent-maintenance.js';
import { AgentServices } from './agent-services.js';
import type { Clock } from './clock.js';
import { Content } from './content.js';
import type { Machine, PluginName } from './machine.js';
import type { Query } from './network.js';
import { secretsOf } from './secrets.js';
import { resourceOf } from './service.js';
import { trustDomain } from './trust.js';

/** The same limit as in the real host. */
const parallelLimit = 100;

/**
 * One run of the agent on a machine, with an engine for each plugin. A crash abandons all of its
 * work in progress.
 */
export class Agent {
  readonly machine: Machine;
  readonly clock: Clock;
  /** The machine's view of time. Its timers stop with this agent. */
  readonly localClock: AgentClock;
  readonly startedMs: number;
  readonly services: AgentServices;
  readonly inventory: AgentInventory;
  readonly leases: LeaseTable;
  readonly engines = new Map<PluginName, Engine>();
  /** The current warnings, by plugin and name, such as `deploy behind`. */
  readonly warnings = new Map<string, readonly string[]>();
  /** When a step of each resource has last failed. */
  readonly failedMs = new Map<string, number>();
  /** Undefined until the records have been read. */
  maintenance: AgentMaintenance | undefined;
  /** Whether its plugins have started. */
  isStarted = false;
  readonly #stopping = new AbortController();
  readonly supervise = new Supervisor({
    signal: this.#stopping.signal,
    pause: (ms) => this.pause(ms),
    logError: (line) =>
      this.machine.world.violate('an unexpected error', `${this.machine.name}: ${line}`),
    report() {},
  }).supervise;
  /** Rejects pending waits when the agent stops gracefully. */
  readonly #waiting = new Set<(reason: unknown) => void>();
  #hasExited = false;

  constructor(machine: Machine) {
    const { clock } = machine.world;
    this.machine = machine;
    this.clock = clock;
    this.localClock = this.#localClock();
    this.startedMs = clock.nowMs;
    this.services = new AgentServices(this);
    this.inventory = new AgentInventory(this, this.#stopping.signal);
    this.leases = new LeaseTable({
      nowMs: () => clock.nowMs,
      newToken: () => clock.newId(),
      known: (service) => this.services.node.known(service),
      probe: (service) => this.services.node.probe(service),
      forgetPass: (service) => this.services.node.forgetPass(service),
      recordOf: (node) => this.maintenance?.store.effectOn(node),
    });
  }

  async start(): Promise<void> {
    this.services.announce();
    this.maintenance = await AgentMaintenance.open(this, this.#stopping.signal, this.#operators());
    const { plugins, world, disk } = this.machine;
    for (const plugin of plugins) {
      world.knowledge.note(this, plugin, disk.state[plugin].get('specs.json'));
      const engine = await Engine.open(this.#host(plugin));
      this.engines.set(plugin, engine);
      if (plugin === 'files')
        this.leases.prerequisites.add(
          (service) => engine.missingFor(service),
          this.#stopping.signal,
        );
      await engine.start();
      if (plugin === 'deploy')
        void this.supervise('applying secrets', async () => engine.refresh(), { wait: 10_000 });
    }
    this.isStarted = true;
  }

  /** Stops the plugins gracefully. */
  stop(): void {
    this.#stopping.abort();
    for (const reject of this.#waiting) reject(this.#stopping.signal.reason);
    for (const engine of this.engines.values()) void engine.stop();
    this.clock.after(50, () => this.kill());
  }

  kill(): void {
    this.#hasExited = true;
  }

  contentOf(plugin: PluginName): Content {
    return new Content(this, plugin);
  }

  pause(ms: number): Promise<void> {
    return this.#whileRunning((resolve) => this.clock.after(ms, resolve));
  }

  #localClock(): AgentClock {
    const { machine, clock } = this;
    const after = (ms: number, run: () => void) => {
      const timer = clock.after(ms, () => machine.agent === this && run());
      return {
        cancel() {
          timer.fire = undefined;
        },
      };
    };
    return {
      after,
      pause: (ms) => new Promise((resolve) => after(ms, resolve)),
      clockMs: () => machine.clockMs(),
      nowMs: () => clock.nowMs,
      random: () => clock.random(),
    };
  }

  #whileRunning<Result>(begin: (resolve: (result?: Result) => void) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#stopping.signal.throwIfAborted();
      this.#waiting.add(reject);
      begin((result) => {
        this.#waiting.delete(reject);
        if (!this.#hasExited) resolve(result as Result);
      });
    });
  }

  #host(plugin: PluginName): RolloutHost {
    const stateFiles = this.#stateFiles(this.machine.disk.state[plugin]);
    const { machine, clock, failedMs } = this;
    const { world } = machine;
    const content = this.contentOf(plugin);
    const resources = new Map(
      [...machine.services.values()].map((service) => [
        resourceOf(plugin, service.name),
        service.resource(this, plugin, stateFiles),
      ]),
    );
    const configured = [...resources.keys()];
    if (plugin === 'deploy')
      for (const service of machine.services.values())
        resources.set(
          secretsOf(service.name),
          service.secrets.resource(this, (version) =>
            world.monitor.storedSecrets(service, version),
          ),
        );
    const declarer = this.services.declarerFor(plugin);
    const auxiliaries = { command: 'secret', describe: () => 'set' };
    const log = (text: string) => world.tell(`${machine.name} ${plugin}: ${text}`);
    return {
      kind: { plugin, command: plugin, action: plugin, auxiliaries },
      log: {
        debug: log,
        info: log,
        warn: log,
        error(text) {
          const isExpected =
            text.startsWith('cannot save') ||
            text.endsWith('is not configured here') ||
            resources.has(text.split(':')[0] ?? '');
          if (isExpected && !text.includes('assertion failed')) log(text);
          else world.violate('an unexpected error', `${machine.name}: ${text}`);
          failedMs.set(text.split(':')[0] ?? '', clock.nowMs);
        },
      },
      get self() {
        return machine.as('alive');
      },
      operators: this.#operators(),
      action: () => plugin,
      members: () => machine.members(),
      member: (name) => machine.member(name),
      inventory: (options) => this.inventory.read(options),
      resources: () => configured,
      resource: (name) => resources.get(name),
      whyMissing: (name) => `${name} is not configured here`,
      ask: this.asker(plugin),
      askAgent: this.asker('agent'),
      leases: this.leases,
      routing: (service, nextPort) => this.services.node.routing(service, nextPort),
      declare: async (services) => {
        if (machine.agent === this) await declarer.declare(services);
      },
      locate: async (version) => ({
        holders: content.holders(version, { includesRestricted: true }),
        unknown: [],
      }),
      prefetch: (version) => content.fetch(version),
      announce: (entry) => world.monitor.announced(machine, entry),
      report() {},
      warn: (name, problems) => {
        const key = `${plugin} ${name}`;
        if (problems.join() !== (this.warnings.get(key)?.join() ?? ''))
          log(`warning ${name}: ${problems.join('; ') || 'resolved'}`);
        this.warnings.set(key, problems);
      },
      supervise: this.supervise,
      clockMs: () => machine.clockMs(),
      nowMs: () => clock.nowMs,
      pause: (ms) => this.pause(ms),
      signal: this.#stopping.signal,
      random: () => clock.random(),
      newId: () => clock.newId(),
      async reserveSpace() {
        if (machine.disk.isFull) return 'no space left';
        machine.disk.reservedWrites = 20;
        return undefined;
      },
      withReservedSpace: (work) => work(),
      restartMarkers(resource) {
        const all = machine.disk.restartMarkers;
        const own = () => [...all].filter((path) => path.startsWith(`${resource} `));
        return {
          pathOf: (command) => `${resource} ${command}`,
          count: async () => own().length,
          async clear() {
            for (const path of own()) all.delete(path);
          },
        };
      },
      stateFile: (path, format) => stateFiles.open(path, format),
      stateDirectory: (path, format) => stateFiles.openDirectory(path, format),
    };
  }

  asker(plugin: Query['plugin'], timeoutMs?: number) {
    const from = this.machine;
    const { world } = from;
    const send = (member: string, name: string, input: Query['input']) =>
      this.#whileRunning<Answer<never>>((resolve) => {
        if (from.member(member)?.status !== 'alive') resolve({ failure: 'silent' });
        else
          void world.network
            .ask({
              from,
              to: world.machine(member),
              plugin,
              name,
              input,
              sentMs: world.clock.nowMs,
              timeoutMs,
            })
            .then(resolve);
      });
    if (world.machines.length <= parallelLimit) return send;
    const limit = pLimit(parallelLimit);
    return (...query: Parameters<typeof send>) => limit(send, ...query);
  }

  /**
   * Simulates a disk write. Writes take a constant time, so they complete in order, and a crash can
   * lose the most recent ones.
   */
  #stateFiles(files: Map<string, string>): StateFiles {
    const { world, name } = this.machine;
    return new StateFiles(
      { warn() {}, logError: (text) => world.tell(`${name}: ${text}`) },
      {
        list: async (dir) =>
          [...files.keys()].flatMap((path) => (dirname(path) === dir ? basename(path) : [])),
        read: async (path) => files.get(path),
        readSync: (path) => files.get(path),
        write: (path, text) => this.#write(files, path, text),
        writeRecord: (path, text) => this.#write(files, path, text, { isRecord: true }),
        keep: (path) => this.#write(files, `${path}.unreadable`, files.get(path)),
      },
    );
  }

  async #write(
    files: Map<string, string>,
    name: string,
    text: string | undefined,
    { isRecord = false } = {},
  ): Promise<void> {
    const { disk, world } = this.machine;
    if (name === 'specs.json')
      world.knowledge.note(this, files === disk.state.deploy ? 'deploy' : 'files', text);
    const specs = files === disk.state.deploy && name === 'specs.json' ? text : undefined;
    if (specs !== undefined) world.stops.storing(this.machine, this, specs);
    await new Promise<void>((resolve) => this.clock.after(5, () => this.#hasExited || resolve()));
    if (text === undefined) files.delete(name);
    else if (disk.isFull && !(isRecord && disk.reservedWrites-- > 0))
      throw new Error('no space left');
    else files.set(name, text);
    if (specs !== undefined) world.stops.storing(this.machine, disk, specs);
  }

  #operators(): Operators | undefined {
    const { machine } = this;
    if (!machine.world.isSigned) return undefined;
    if (machine.world.operators !== undefined) return machine.world.operators;
    const { usedCommands, audit } = machine.disk;
    return new Operators({
      policy: () => ({ trustDomain, signatures: 'require', files: { operators: '' } }),
      self: () => machine.as('alive'),
      clockMs: () => machine.clockMs(),
      trust: async () => machine.world.trust,
      used: {
        async add(_atMs, json) {
          if (usedCommands.has(json)) return 'the command has already been used';
          usedCommands.add(json);
          return undefined;
        },
      },
      audit: { write: async (entry) => void audit.push(entry) },
    });
  }
}

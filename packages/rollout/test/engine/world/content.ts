import type { Version, VersionSpec } from '../../../src/protocol/spec.js';
import { ContentUnavailableError } from '../../../src/resource/resource.js';
import type { Agent } from './agent.js';
import { minute } from './clock.js';
import type { Machine, PluginName } from './machine.js';

/** How long unreferenced content is retained. */
const pendingMs = 2 * minute;

/** Simulates the file transfer. Content is stored only on machines, so it can be lost. */
export class Content {
  readonly #agent: Agent;
  readonly #machine: Machine;
  readonly #plugin: PluginName;

  constructor(agent: Agent, plugin: PluginName) {
    this.#agent = agent;
    this.#machine = agent.machine;
    this.#plugin = plugin;
  }

  /**
   * Returns the members that have a version and would send it to this node. With
   * `includesRestricted`, also returns members that would send it only to a target.
   */
  holders(version: Version, { includesRestricted = false } = {}): string[] {
    const self = this.#machine;
    const key = this.#key(version);
    if (self.disk.content.has(key)) return [self.name];
    const isForSelf = (spec: VersionSpec) =>
      this.#keysOf(spec).includes(key) && (includesRestricted || self.matches(spec.to));
    const sends = (other: Machine) =>
      other.disk.content.has(key) &&
      self.canAsk(other) &&
      other.agent?.engines.get(this.#plugin)?.specs.some(isForSelf);
    return self.world.machines.filter(sends).map(({ name }) => name);
  }

  /** Stores what a client has uploaded. */
  add(version: Version): void {
    this.#machine.disk.content.set(this.#key(version), this.#machine.world.clock.nowMs);
  }

  async fetch(version: Version): Promise<void> {
    const { disk, world } = this.#machine;
    if (disk.content.has(this.#key(version))) return;
    await this.#agent.pause(world.clock.between(100, 1_500));
    if (!world.isContentEverywhere && this.holders(version).length === 0)
      throw new ContentUnavailableError('no live member has the content');
    this.add(version);
  }

  prune(kept: readonly VersionSpec[]): void {
    const { disk, world } = this.#machine;
    const specs = [...kept, ...(this.#agent.engines.get(this.#plugin)?.specs ?? [])];
    const needed = new Set(specs.flatMap((spec) => this.#keysOf(spec)));
    for (const [key, addedMs] of disk.content) {
      const isOld = key.startsWith(this.#plugin) && world.clock.nowMs - addedMs > pendingMs;
      if (isOld && !needed.has(key)) disk.content.delete(key);
    }
  }

  #keysOf(spec: VersionSpec): string[] {
    return [spec, ...(spec.before ?? [])].map((version) => this.#key(version));
  }

  #key({ version }: Version): string {
    return `${this.#plugin} ${version}`;
  }
}

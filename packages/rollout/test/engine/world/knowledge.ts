import { decode } from '../../../../agent/src/state/format.js';
import { specsFormat } from '../../../src/desired-state/spec-store.js';
import { specIdOf } from '../../../src/protocol/envelope.js';
import type { Agent } from './agent.js';
import type { Command } from './commands.js';
import type { Machine, PluginName } from './machine.js';
import { pluginOf } from './service.js';
import type { World } from './world.js';

/**
 * Which of the operators' commands each node has, going by what it writes to its disk. What they add
 * up to is worked out here from the protocol's text, and not with the engine's code.
 */
export class Knowledge {
  readonly #world: World;
  readonly #byAgent = new WeakMap<Agent, Partial<Record<PluginName, readonly Command[]>>>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Called when an agent reads its specs, or begins to write them. */
  note(agent: Agent, plugin: PluginName, text: string | undefined): void {
    const { value = [] } = decode(specsFormat, text);
    const commands = value.flatMap(({ spec }) => this.#world.commands.find(specIdOf(spec)) ?? []);
    this.#byAgent.set(agent, { ...this.#byAgent.get(agent), [plugin]: commands });
  }

  /** Empty while the machine's agent is down. */
  of({ agent }: Machine, resource: string): Command[] {
    const commands = agent && this.#byAgent.get(agent)?.[pluginOf(resource)];
    return commands?.filter((command) => command.resource === resource) ?? [];
  }

  ofCluster(resource: string): Command[] {
    return [...new Set(this.#world.machines.flatMap((machine) => this.of(machine, resource)))];
  }
}

/** The command that says which version a machine should have. */
export function versionFor(machine: Machine, commands: readonly Command[]): Command | undefined {
  const forget = newest(commands.filter(({ type }) => type === 'forget'));
  const own = commands.filter(({ version, to }) => version !== undefined && machine.matches(to));
  const version = newest(own);
  return version && forget && isNewer(forget, version) ? undefined : version;
}

/** The stop that none of the commands has ended. */
export function stopAmong(commands: readonly Command[]): Command | undefined {
  const stop = newest(commands.filter(({ type }) => type === 'stop'));
  return stop && commands.some((each) => ends(each, stop)) ? undefined : stop;
}

export function isNewer(one: Command, other: Command): boolean {
  if (one.overrides.includes(other.id)) return true;
  if (other.overrides.includes(one.id)) return false;
  return one.atMs > other.atMs || (one.atMs === other.atMs && one.id > other.id);
}

function newest(commands: readonly Command[]): Command | undefined {
  const replaced = new Set(commands.flatMap(({ overrides }) => overrides));
  const standing = commands.filter(({ id }) => !replaced.has(id));
  return standing.find((one) => !standing.some((other) => isNewer(other, one))) ?? commands.at(-1);
}

function ends(command: Command, stop: Command): boolean {
  const { type, atMs, overrides } = command;
  const startedMs = type === 'start' || type === 'forget' ? atMs : command.startedMs;
  if (startedMs === undefined || !isNewer(command, stop)) return false;
  return startedMs >= stop.atMs || overrides.includes(stop.id);
}

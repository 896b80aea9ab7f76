import type { Tags } from '@tserf/core';
import { newService } from '../../../../agent/src/health/check-state.js';
import { NodeServices } from '../../../../agent/src/health/node-services.js';
import { isWithdrawn } from '../../../../agent/src/health/pools/routing.js';
import type { ServiceDeclaration } from '../../../../agent/src/health/service-report.js';
import {
  checkedDeclarations,
  checkedWatch,
  resultOfCheck,
} from '../../../../agent/src/health/services.js';
import { type Service as Watched, Watcher } from '../../../../agent/src/health/watcher.js';
import { drainAll, drainTag } from '../../../../agent/src/node/tags/drain-tag.js';
import { type PluginTag, visibleTags } from '../../../../agent/src/node/tags/visible-tags.js';
import { DeclaredServices } from '../../../src/plugin/declared-services.js';
import type { Agent } from './agent.js';
import { AgentBalancers } from './agent-balancers.js';
import type { PluginName } from './machine.js';
import { ServiceTap } from './service-tap.js';

/** The agent's real services and checks, on the simulated clock. */
export class AgentServices {
  readonly node: NodeServices;
  /** The tags that direct requests. */
  tags: Tags = {};
  readonly #agent: Agent;
  readonly #tap: ServiceTap;
  readonly #watchers: Watcher[] = [];
  #pluginTags: readonly PluginTag[] = [];

  constructor(agent: Agent) {
    this.#agent = agent;
    this.#tap = new ServiceTap(agent);
    this.node = new NodeServices({
      clock: agent.localClock,
      balancers: new AgentBalancers(agent),
      setTag: (owner, name, value) => this.setTag(owner, name, value),
      async flushTags() {},
      log: (_level, text) => agent.machine.world.violate('an unexpected error', text),
      changed: () => agent.inventory.changed(),
    });
  }

  /** The configured services that the plugins of the rollout engine have drained. */
  get drained(): string[] {
    const own = this.#pluginTags.find(
      ({ plugin, name }) => plugin === this.node && name === drainTag,
    );
    return own?.value.split(',') ?? [];
  }

  /** Whether the `drain` or `down` tag takes the service out of rotation. */
  isOut(name: string): boolean {
    return isWithdrawn(this.tags, name);
  }

  isWatched(name: string): boolean {
    return this.#watchers.some((watcher) => watcher.stateOf(name) !== undefined);
  }

  async setTag(plugin: object, name: string, value: string | undefined): Promise<void> {
    const others = this.#pluginTags.filter((tag) => tag.plugin !== plugin || tag.name !== name);
    this.#pluginTags = value === undefined ? others : [...others, { plugin, name, value }];
    this.announce();
  }

  announce(): void {
    const { machine } = this.#agent;
    if (machine.agent !== this.#agent) return;
    const before = this.tags;
    const operatorTags = machine.isDrained ? { [drainTag]: drainAll } : {};
    this.tags = visibleTags(operatorTags, this.#pluginTags);
    machine.routingTags = this.tags;
    this.node.tagsAnnounced(this.tags, operatorTags);
    this.#tap.announced(before, this.tags);
  }

  /** Does what the agent does for a plugin, apart from keeping a history of its checks. */
  declarerFor(plugin: PluginName): DeclaredServices {
    const watcher = this.#addWatcher(plugin);
    const { scheduledChecks } = this.#agent.machine.world.monitor;
    const watched = new Map<string, Watched>();
    return new DeclaredServices({
      watch(name, check, options = {}) {
        const { everyMs: every, failures, recoveries } = checkedWatch(name, options);
        if (options.assumeUp && !watched.has(name))
          watcher.states.set(name, { ...newService, wasBad: false });
        const run = (signal: AbortSignal) => {
          scheduledChecks.add(signal);
          return resultOfCheck(check, signal);
        };
        const service = { every, failures, recoveries, check: run };
        watched.set(name, service);
        if (!watcher.replaceCheck(name, service)) watcher.watch(watched);
      },
      remove(name) {
        if (watched.delete(name)) watcher.watch(watched);
      },
      declare: (services) => {
        const declared = checkedDeclarations(services.map(withOwner));
        this.#tap.declaring(plugin, declared);
        return this.node.declare(watcher, declared);
      },
    });
  }

  #addWatcher(plugin: PluginName): Watcher {
    const { node } = this;
    const { machine, localClock, supervise } = this.#agent;
    const tell = (text: string) => machine.world.tell(`${machine.name} ${plugin}: ${text}`);
    const watcher: Watcher = new Watcher({
      log: { debug: tell, info: tell, warn: tell, error: tell },
      clock: localClock,
      supervise,
      gauge() {},
      setTag: (name, value) => this.setTag(watcher, name, value),
      changed: () => node.checksChanged(),
      isChanging: (name) => node.isChanging(name),
      isRestarting: (name) => node.isRestarting(name),
    });
    node.add(watcher);
    this.#watchers.push(watcher);
    return watcher;
  }
}

/** A worker's service is named like `shop.worker`. */
function withOwner(service: ServiceDeclaration): ServiceDeclaration {
  const [app, process] = service.name.split('.');
  return process === undefined ? service : { ...service, owner: app };
}

import type { VirtualTime } from '../determinism/virtual-time.js';
import type { Host } from '../host/host.js';
import { queryOf } from '../host/requests.js';
import type { Address } from '../host/world.js';
import { firewall, type Network, oneWayCut, partition } from '../network/network.js';
import type { WatchStreams } from '../network/watch-streams.js';
import { type Fault, keyOf, type Step } from '../scenario/scenario.js';

/** The environment that faults act on. */
export interface Stage {
  readonly time: VirtualTime;
  readonly network: Network;
  readonly watches: WatchStreams;
  /** The host with this name, which is created if necessary. */
  host(name: string): Host;
  newAddress(): Address;
}

/** Clears a fault. Idempotent. */
type End = () => void;

/**
 * Runs the steps of a scenario, injecting each fault at its start time and clearing it when it
 * expires.
 */
export class Faults {
  readonly #stage: Stage;
  readonly #active = new Set<End>();
  #isStopped = false;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  plan(steps: readonly Step[]): void {
    const { time } = this.#stage;
    for (const step of steps) {
      time.at(step.atMs, () => {
        const end = this.#isStopped ? undefined : this.#inject(step);
        if (end === undefined) return;
        this.#active.add(end);
        const forMs = 'forMs' in step ? step.forMs : undefined;
        if (forMs !== undefined) time.at(time.nowMs + forMs, () => this.#end(end));
      });
    }
  }

  /** Clears all active faults and prevents new ones. */
  endAll(): void {
    this.#isStopped = true;
    for (const end of [...this.#active]) this.#end(end);
    this.#stage.network.heal();
  }

  #end(end: End): void {
    if (this.#active.delete(end)) end();
  }

  /** Injects a fault. If it has a duration, returns a function that clears it. */
  #inject(fault: Fault): End | undefined {
    const { network, watches } = this.#stage;
    switch (fault.do) {
      case 'start':
        return this.#start(fault);
      case 'crash':
        this.#stage.host(fault.node).crash(fault.silent ?? false);
        return undefined;
      case 'restart':
        this.#stage.host(fault.node).crash(false);
        return this.#start(fault);
      case 'leave':
        this.#stage.host(fault.node).leave();
        return undefined;
      case 'forceLeave':
        this.#stage.host(fault.node).request((request) => {
          const { target: node, prune = false } = fault;
          return { type: 'forceLeave', request, node, prune };
        });
        return undefined;
      case 'setTags':
        this.#stage.host(fault.node).setTags(fault.tags);
        return undefined;
      case 'event':
        this.#stage.host(fault.node).request((request) => {
          const { name } = fault;
          return { type: 'userEvent', request, name, payload: undefined, coalesce: false };
        });
        return undefined;
      case 'burst':
        for (let index = 0; index < fault.count; index += 1)
          this.#stage.host(fault.node).request((request) => {
            const payload = new Uint8Array(fault.bytes);
            return { type: 'userEvent', request, name: fault.name, payload, coalesce: false };
          });
        return undefined;
      case 'query':
        this.#stage.host(fault.node).request((request) => {
          return { type: 'query', request, query: queryOf(fault) };
        });
        return undefined;
      case 'keys':
        this.#stage.host(fault.node).request((request) => {
          const { operation } = fault;
          const key = fault.key === undefined ? undefined : keyOf(fault.key);
          return { type: 'keys', request, operation, key, relayFactor: 0 };
        });
        return undefined;
      case 'pause':
        return this.#stage.host(fault.node).pause(fault.first);
      case 'stutter':
        return this.#stutter(fault);
      case 'latePackets':
        return this.#stage.host(fault.node).delayPackets(fault.byMs);
      case 'distance':
        return network.distance(fault);
      case 'cut':
        return network.cut(oneWayCut(fault.from, fault.to, fault.sendErrors ?? false));
      case 'loss':
        return network.lose(fault);
      case 'reject':
        return network.cut({
          ...firewall(fault.from, fault.to, fault.tcpOnly ?? false),
          isNearSender: fault.nearSender ?? false,
        });
      case 'resetConnections':
        watches.end(fault.nodes, 'reset');
        return undefined;
      case 'closeConnections':
        watches.end(fault.nodes, 'closed');
        return undefined;
      case 'dropConnections':
        watches.drop(fault.nodes);
        return undefined;
      case 'proxy':
        return this.#stage.host(fault.node).addProxy();
      case 'partition':
        return network.cut(partition(fault.groups));
      case 'network':
        return network.change(fault.network);
      default:
        return fault satisfies never;
    }
  }

  #start(fault: Extract<Fault, { do: 'start' | 'restart' }>): undefined {
    const address = fault.address === 'new' ? this.#stage.newAddress() : undefined;
    this.#stage.host(fault.node).start(address, 'tags' in fault ? fault.tags : undefined);
  }

  #stutter(fault: Extract<Fault, { do: 'stutter' }>): End {
    const { time } = this.#stage;
    const host = this.#stage.host(fault.node);
    let resume: End = () => undefined;
    let isStopped = false;
    const stall = (): void => {
      if (isStopped) return;
      resume = host.pause();
      time.at(time.nowMs + fault.stallMs, () => {
        resume();
        time.at(time.nowMs + fault.runMs, stall);
      });
    };
    stall();
    return () => {
      isStopped = true;
      resume();
    };
  }
}

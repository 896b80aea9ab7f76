import type { GaugeRecord, Permission } from '@tserf/client';
import type { IncomingRequest, QueryEvent } from '@tserf/core';
import { printable, RequestRefusal, within } from '@tserf/core/internal';
import type { ServiceStatus, Warning } from '../health/protocol.js';
import { type RetirementReport, retireLimitMs } from '../node/node-record.js';
import type { PluginRequest } from '../node/service.js';
import type { QueryTarget } from '../plugins/answer-query.js';
import { failure, findCall, type Outcome } from '../plugins/calls.js';
import type { PluginResponse } from '../plugins/plugin-responders.js';
import type { PluginRunner } from '../plugins/plugin-runner.js';
import { reasonOf } from '../system/reason-of.js';
import type { EventGate } from './event-gate.js';
import type { LeftOutPlugin } from './load-handlers.js';
import type { QueryQueue } from './query-queue.js';

/**
 * The parts of a `handlers:` entry that routing needs. Scripts have neither `plugin` nor `queries`.
 */
interface Entry {
  readonly plugin: PluginRunner | undefined;
  readonly queries?: QueryQueue;
  readonly gate: Pick<EventGate, 'isFromSender'>;
  /** Returns why `where` does not match this node, or undefined if it does. */
  mismatch(): string | undefined;
}

type RequestAddress = Pick<PluginRequest, 'handler' | 'plugin' | 'name'>;

/**
 * Routes declared requests and queries to the currently configured plugins, and collects their
 * services, warnings and gauges.
 */
export class RunningPlugins {
  readonly #entries: () => readonly Entry[];
  readonly #node: () => string;
  readonly #leftOut: () => readonly LeftOutPlugin[];

  /** @param node Returns the name of this node. */
  constructor(
    entries: () => readonly Entry[],
    node: () => string,
    leftOut: () => readonly LeftOutPlugin[],
  ) {
    this.#leftOut = leftOut;
    this.#entries = entries;
    this.#node = node;
  }

  /**
   * Finds the target for a declared query by plugin name. Returns undefined if `where` does not
   * match this node.
   */
  queryTarget(name: string, query: QueryEvent): QueryTarget | undefined {
    const entry = this.#entries().find(
      ({ plugin, mismatch }) => plugin?.shape.name === name && mismatch() === undefined,
    );
    if (entry?.queries === undefined) return undefined;
    const { queries, gate } = entry;
    return {
      protocol: queries.protocol,
      answer: async (call, declared) =>
        gate.isFromSender(query)
          ? queries.answer(call, declared)
          : failure('REFUSED', "the sender does not match the handler's 'from'"),
    };
  }

  /**
   * Passes a member's request to the plugin's responder. Rejects with a `RequestRefusal` if the
   * plugin's `handlers:` entry doesn't allow the request.
   */
  async respond(runner: PluginRunner, request: IncomingRequest): Promise<PluginResponse> {
    const entry = this.#entries().find(({ plugin }) => plugin === runner);
    if (entry?.queries === undefined || entry.mismatch() !== undefined)
      throw new RequestRefusal(
        'NO_RESPONDER',
        `the plugin '${runner.name}' is inactive on that node`,
      );
    if (!entry.gate.isFromSender(request))
      throw new RequestRefusal('REFUSED', "the sender does not match the handler's 'from'");
    return entry.queries.respond(request);
  }

  /** Passes a declared request to its plugin. Never rejects. */
  async answerRequest(request: PluginRequest): Promise<Outcome> {
    const { handler, plugin, disconnected, ...call } = request;
    const from = this.#node();
    const runner = this.#runnerFor(request);
    if (runner !== undefined)
      return runner.answer(
        { ...call, kind: 'request', handler, from, node: from },
        undefined,
        disconnected,
      );
    const running = this.#runnersOf(plugin);
    if (handler === plugin && running.length > 1) {
      const problem = `several handlers on node '${printable(from)}' use the plugin '${plugin}'`;
      return failure('NO_PLUGIN', `${problem}: specify one of ${namesOf(running)}`);
    }
    const { mismatch } = this.#leftOut().find(({ shape }) => shape.name === plugin) ?? {};
    if (mismatch !== undefined && running.length === 0) {
      const problem = `the plugin '${plugin}' is not for node '${printable(from)}' (${printable(mismatch)})`;
      return failure('NO_PLUGIN', `${problem}: use the agent of a node that its 'where' selects`);
    }
    const configured = namesOf(this.#runners()) || 'none';
    const what = handler === plugin ? '' : ` with the plugin '${printable(plugin)}'`;
    const message = `no handler '${printable(handler)}'${what} on node '${printable(from)}' (configured plugins: ${configured}): add it to 'handlers' in the configuration of this node`;
    return failure('NO_PLUGIN', message);
  }

  /**
   * The permission that the plugin declares for a request; undefined if there is no such plugin or
   * request.
   */
  permissionFor(request: RequestAddress): Permission | undefined {
    const runner = this.#runnerFor(request);
    return runner && findCall(runner.shape.protocol, 'request', request.name)?.permission;
  }

  /** The names of the plugins whose `where` matches this node, even if they have crashed. */
  names(): string[] {
    return this.#entries().flatMap(({ plugin, mismatch }) =>
      plugin !== undefined && mismatch() === undefined ? plugin.shape.name : [],
    );
  }

  services(): ServiceStatus[] {
    return this.#runners().flatMap(({ resources }) => resources.services.list());
  }

  /** Whether every plugin has finished its `setup`, and none has crashed since. */
  areRunning(): boolean {
    return this.#runners().every(({ trouble }) => trouble === undefined || trouble === 'problem');
  }

  warnings(): Warning[] {
    return this.#runners().flatMap(({ resources }) => resources.services.warnings());
  }

  /** Has all plugins stop what they run on this node for good. Never rejects. */
  async retire(): Promise<RetirementReport> {
    const notes: string[] = [];
    const problems: string[] = [];
    const retire = async (runner: PluginRunner) => {
      const late = 'it has not finished in time';
      const result = await within(retireLimitMs, runner.retire().catch(reasonOf), late);
      if (typeof result === 'string') problems.push(`${runner.name}: ${result}`);
      else notes.push(...result.map((note) => `${runner.name}: ${note}`));
    };
    await Promise.all(this.#runners().map(retire));
    return { notes, problems };
  }

  /** The roles that the plugins check in signed commands. */
  roles(): string[] {
    return this.#runners().flatMap(({ shape }) => shape.roles);
  }

  /** The gauges of all plugins and their services. */
  gauges(): GaugeRecord[] {
    return this.#runners().flatMap(({ resources }) => resources.metrics);
  }

  /** Returns the runners without duplicates, since identical entries share a runner. */
  #runners(): PluginRunner[] {
    return [...new Set(this.#entries().flatMap(({ plugin }) => plugin ?? []))];
  }

  #runnersOf(plugin: string): PluginRunner[] {
    return this.#runners().filter(({ shape }) => shape.name === plugin);
  }

  /**
   * Finds a handler by name. A request that names only a plugin goes to the handler that uses that
   * plugin, provided there is exactly one such handler.
   */
  #runnerFor({ handler, plugin }: RequestAddress): PluginRunner | undefined {
    const running = this.#runnersOf(plugin);
    const named = running.find(({ name }) => name === handler);
    return named ?? (handler === plugin && running.length === 1 ? running[0] : undefined);
  }
}

function namesOf(runners: readonly PluginRunner[]): string {
  return runners.map(({ name }) => `'${name}'`).join(', ');
}

import { eventText, type HandlerEvent } from '../node/events/event-pattern.js';
import type { PluginHost, PluginRunner } from '../plugins/plugin-runner.js';
import type { PluginShape } from '../plugins/plugin-shape.js';
import type { PreparedPlugin } from '../plugins/prepare-plugin.js';
import { type HandlerConfig, isPlugin } from './handler-config.js';
import { HandlerQueue, type QueueOptions, type RunHandler } from './handler-queue.js';
import { QueryQueue } from './query-queue.js';
import { type HandlerHost, type Script, ScriptRunner } from './script-runner.js';

/** A queue, and the script or plugin that consumes it. */
export interface Runner {
  readonly queue: HandlerQueue;
  /** Undefined for a script. */
  readonly plugin: PluginRunner | undefined;
  /** The events that the plugin is configured to handle. */
  readonly on?: readonly string[] | undefined;
  /** Runs the declared queries of a plugin. */
  readonly queries?: QueryQueue;
}

export interface RunnersHost extends HandlerHost, PluginHost {
  /** Called when an entry has a warning about lost work, which the other members should see. */
  troubled?(): void;
  /** Reports the duration of a handler run. */
  ran?(handler: string, ms: number): void;
}

/**
 * Once a Serf-style script has run for this long, it no longer blocks the handlers listed after it.
 */
const hungMs = 10_000;

type RouteRequest = NonNullable<PluginHost['routeRequest']>;

/** Creates the runners of scripts and plugins. */
export class Runners {
  readonly #host: RunnersHost;
  readonly #ending: AbortSignal;
  readonly #route: RouteRequest;
  readonly #scripts: ScriptRunner;
  readonly #runs = new Set<Promise<void>>();

  /** @param ending Cancels all runs when the agent shuts down. */
  constructor(host: RunnersHost, ending: AbortSignal, route: RouteRequest) {
    this.#host = host;
    this.#ending = ending;
    this.#route = route;
    this.#scripts = new ScriptRunner(host);
  }

  get runningScripts(): Iterable<Promise<void>> {
    return this.#runs;
  }

  script(config: HandlerConfig, isSerfForm: boolean): Runner {
    const { runs, outputLimitBytes, timeoutMs } = config;
    const name = config.name ?? '';
    const script: Script = {
      name,
      script: isPlugin(runs) ? '' : runs,
      outputLimitBytes,
      hasOwnGroup: !isSerfForm || timeoutMs !== undefined,
      waitsForOutput: isSerfForm,
      isSerfForm,
      permissions: config.permissions,
    };
    void this.#scripts.check('WARN', script);
    const run = (event: HandlerEvent, signal: AbortSignal): Promise<void> => {
      const running = this.#scripts.run(script, event, signal);
      this.#runs.add(running);
      return running.finally(() => this.#runs.delete(running));
    };
    const options: QueueOptions = {
      ...config,
      name,
      kind: 'script',
      ...(isSerfForm && { hungMs }),
    };
    return { queue: this.#queue(options, run), plugin: undefined };
  }

  /**
   * Creates the runner for a plugin entry.
   *
   * @param changed The running plugins whose entries were changed or removed, by name.
   */
  plugin(
    config: HandlerConfig,
    { shape, create }: PreparedPlugin,
    changed: Map<string, PluginRunner>,
  ): Runner {
    const name = config.name ?? shape.name;
    const host: PluginHost = { ...this.#host, routeRequest: this.#route };
    const plugin = create(name, host, changed.get(name));
    changed.delete(name);
    const run: RunHandler = (event, signal) => {
      // Log before running the plugin, so that the last line in the log identifies it if it blocks
      // the event loop.
      this.#host.log('DEBUG', `agent: Invoking plugin '${name}': ${eventText(event)}`);
      return plugin.run(event, signal);
    };
    const options: QueueOptions = { ...config, name, kind: 'plugin', ready: () => plugin.ready() };
    const queue = this.#queue(options, run);
    const queries = new QueryQueue(plugin, queue, config);
    return { queue, plugin, on: config.on, queries };
  }

  /** Returns a runner that never runs, for the record of a plugin that this node doesn't have. */
  leftOut(config: HandlerConfig, shape: PluginShape): Runner {
    const options: QueueOptions = { ...config, name: config.name ?? shape.name, kind: 'plugin' };
    return { queue: this.#queue(options, async () => {}), plugin: undefined };
  }

  #queue(options: QueueOptions, run: RunHandler): HandlerQueue {
    const measured: RunHandler = async (event, signal) => {
      const startedMs = performance.now();
      try {
        await run(event, signal);
      } finally {
        this.#host.ran?.(options.name, performance.now() - startedMs);
      }
    };
    return new HandlerQueue(options, measured, {
      log: this.#host.log,
      ending: this.#ending,
      // Only Serf's `event_handlers` have `hungMs`. They must cause no more traffic than in Serf.
      troubled: options.hungMs === undefined ? this.#host.troubled : undefined,
    });
  }
}

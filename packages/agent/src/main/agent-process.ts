import type { ReloadReport } from '@tserf/client';
import { JoinError } from '@tserf/core';
import { remedyOf, within } from '@tserf/core/internal';
import { ConfigError } from '../config/config-error.js';
import { mergeLayers } from '../config/layers.js';
import { joinListed } from '../discovery/providers/join-listed.js';
import { hasEnded, joinOtherSeeds, retryJoin } from '../discovery/retry-join.js';
import { isPlugin } from '../handlers/handler-config.js';
import type { StartHttpApp } from '../http/app.js';
import { guardProcess } from '../plugins/process-guard.js';
import { RpcListener } from '../rpc/rpc-listener.js';
import { isAtLeast, type LogRecord } from '../system/log/log-record.js';
import { otherRuntime } from '../system/runtime.js';
import { AgentStartError } from '../system/start-error.js';
import type { Syslog } from '../system/syslog/syslog.js';
import type { SettingsLayer } from './config/agent-config.js';
import { type AgentConfig, defaultConfig } from './config/agent-config.js';
import type { AgentFlags } from './config/flags.js';
import { handlersOf } from './config/make-config.js';
import { readLayers } from './config/read-layers.js';
import { type ConfigInUse, resolveLayers } from './config/resolve-config.js';
import { bannerLines } from './console/banner.js';
import { Console, type TextSink } from './console/console.js';
import { removePidFile, writePidFile } from './pid-file.js';
import { Reloader } from './reload/reloader.js';
import type { Agent } from './services.js';
import { type AgentSignal, type SignalQueue, signalWords } from './signals.js';
import { startAgent } from './start-agent.js';

/** How long a leave after a signal may take, as in Serf (protocol/agent §10). */
const leaveLimitMs = 3_000;

/** How long an engine that does not respond may delay the end of the process. */
const shutdownLimitMs = 3_000;

/** `EX_CONFIG` of sysexits.h. The systemd unit does not restart the agent after it. */
const retiredExitCode = 78;

const runtimeWarning = `Warning: the agent is made for Node.js. On ${otherRuntime}, some plugins may not work.`;

/** The remedy when no address of `start_join` answered, for whatever reason. */
const noneAnswered =
  'No agent could be joined: correct the address of -join, start an agent there, or use -retry-join to keep trying';

/** The kernel hands orphans to PID 1, and Node.js can wait only for its own children. */
const pidOneWarning =
  'agent: Running as PID 1, so background processes of handlers stay behind as zombies (start the container with "docker run --init", or the agent with tini)';

export interface AgentProcessParts {
  readonly flags: AgentFlags;
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly signals: SignalQueue;
  readonly httpApp?: StartHttpApp | undefined;
  /** The RPC port, if it is open already. */
  readonly rpcListener: RpcListener | undefined;
  /** Whether plugins may be kept from ending the process. */
  readonly ownsProcess: boolean;
}

/** An agent that is a whole process: its start, output, signals and exit code are those of `serf agent`. */
export class AgentProcess {
  readonly #flags: AgentFlags;
  readonly #console: Console;
  readonly #signals: SignalQueue;
  readonly #httpApp: StartHttpApp | undefined;
  readonly #stopRetrying = new AbortController();
  /** Aborted when a signal ends the start. Nothing more is written about the start then. */
  readonly #abandoned = new AbortController();
  #rpcListener: RpcListener | undefined;
  #syslog: Syslog | undefined;
  #starting: Promise<Agent> | undefined;
  #reloader: Reloader | undefined;
  #reloadsAfterStart = false;
  #isRetired = false;
  readonly #ownsProcess: boolean;
  #endGuard: (() => void) | undefined;

  constructor({
    flags,
    stdout,
    stderr,
    signals,
    httpApp,
    rpcListener,
    ownsProcess,
  }: AgentProcessParts) {
    this.#flags = flags;
    this.#console = new Console(stdout);
    this.#signals = signals;
    this.#httpApp = httpApp;
    this.#rpcListener = rpcListener;
    this.#ownsProcess = ownsProcess;
    signals.onMetricsRequest = () => {
      void this.#dumpMetrics(stderr);
    };
  }

  /** Resolves to the exit code when the agent ends. */
  async run(): Promise<number> {
    const start = await this.#orSignal(this.#start());
    if ('signal' in start) return this.#abandon(start.signal);
    const agent = start.value;
    if (agent === undefined) return this.#isRetired ? retiredExitCode : 1;
    if (this.#reloadsAfterStart) void this.#reloader?.reload();

    const end = await this.#orSignal(Promise.race([this.#closed(agent), this.#retryJoin(agent)]));
    return 'signal' in end ? this.#endBySignal(agent, end.signal) : end.value;
  }

  /** Closes everything that is still open. */
  async close(): Promise<void> {
    this.#stopRetrying.abort();
    const agent = await this.#startedAgent();
    const closing = agent?.shutdown() ?? this.#rpcListener?.close();
    if (closing !== undefined) await within(shutdownLimitMs, closing, undefined);
    if (agent?.config.pidFile !== undefined) await removePidFile(agent.config.pidFile);
    await this.#syslog?.close();
    this.#console.flush();
    this.#endGuard?.();
  }

  /** Resolves to undefined when the start failed or was abandoned. The reason was written by then. */
  async #start(): Promise<Agent | undefined> {
    const { signal } = this.#abandoned;
    try {
      const layers = await this.#readLayers();
      const settings = mergeLayers(layers);
      // Before the plugins are loaded, which may take seconds.
      const rpcListener = await this.#openRpc(settings.rpc_addr || defaultConfig.rpcAddr);
      const config = await resolveLayers(layers, (line) => this.#console.output(line));
      signal.throwIfAborted();
      this.#console.minimum = config.logLevel;
      if (config.enableSyslog) this.#syslog = await this.#openSyslog(config);
      signal.throwIfAborted();
      if (otherRuntime !== undefined) this.#console.output(runtimeWarning);
      this.#console.output('Starting Serf agent...');
      // The container image sets this variable, so that its health check works with any command line.
      const healthAddr = config.healthAddr || (process.env['TSERF_HEALTH_ADDR'] ?? '');
      this.#starting = startAgent(
        { ...config, healthAddr, configPaths: this.#flags.configPaths },
        {
          onLog: (record) => this.#log(record),
          httpApp: this.#httpApp,
          rpcListener,
          reload: () => this.#reloadForClient(),
        },
      );
      const agent = await this.#starting;
      signal.throwIfAborted();
      this.#reloader = this.#makeReloader(agent, { config, settings });
      // Only now: an agent that cannot start must not replace the file of one that runs.
      if (config.pidFile !== undefined) await writePidFile(config.pidFile);
      // A script may join this agent as soon as it sees the banner, so the agent must be online first.
      await agent.online;
      signal.throwIfAborted();
      this.#showBanner(agent);
      if (this.#ownsProcess && process.pid === 1) agent.log('WARN', pidOneWarning);
      await this.#startJoin(agent);
      signal.throwIfAborted();
      this.#console.info('');
      this.#console.output('Log data will now stream in as it occurs:');
      this.#console.info('');
      this.#console.releaseLog();
      return agent;
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!isExpected(error)) throw error;
      this.#isRetired = error instanceof AgentStartError && error.code === 'RETIRED';
      this.#console.fail(error.message);
      if (error instanceof JoinError) {
        const [first = '', ...rest] = remedyOf(error) ?? noneAnswered;
        this.#console.output(`${first.toUpperCase()}${rest.join('')}`);
      }
      return undefined;
    }
  }

  /** The port is open already, unless a configuration file gives its address. */
  async #openRpc(address: string): Promise<RpcListener> {
    if (this.#rpcListener?.configured !== address) {
      await this.#rpcListener?.close();
      this.#rpcListener = new RpcListener(address);
    }
    return this.#rpcListener;
  }

  #makeReloader(agent: Agent, inUse: ConfigInUse): Reloader {
    const ending = new AbortController();
    void agent.closed.finally(() => ending.abort());
    return new Reloader(inUse, {
      agent,
      readLayers: () => this.#readLayers(),
      console: this.#console,
      ending: ending.signal,
    });
  }

  async #reloadForClient(): Promise<ReloadReport> {
    // RPC is served a moment before the start is complete.
    await this.#startedAgent();
    if (this.#reloader === undefined) throw new Error('the agent is shutting down');
    return this.#reloader.reload();
  }

  /** Prepares the process before the first plugin is loaded, because its module may already do harm. */
  async #readLayers(): Promise<SettingsLayer[]> {
    const layers = await readLayers(this.#flags, { runsThem: true });
    const hasPlugins = handlersOf(layers).some(({ runs }) => isPlugin(runs));
    if (!this.#ownsProcess || !hasPlugins || this.#endGuard !== undefined) return layers;
    this.#endGuard = guardProcess((text) => void this.#logPluginError(text));
    // Loading plugins and passing files on would make V8 keep up to 40 MB for short-lived objects. This stops the growth, and costs a
    // sixth more CPU time in a flood of events.
    (await import('node:v8')).setFlagsFromString('--semi-space-growth-factor=1');
    return layers;
  }

  async #logPluginError(text: string): Promise<void> {
    const agent = await this.#startedAgent();
    if (agent === undefined) this.#console.output(text);
    else agent.log('ERR', text);
  }

  async #openSyslog({ syslogFacility: facility }: AgentConfig): Promise<Syslog> {
    const { Syslog } = await import('../system/syslog/syslog.js');
    return Syslog.open({
      facility,
      log: (level, text) => void this.#startedAgent().then((agent) => agent?.log(level, text)),
    });
  }

  /** Console and syslog have the same log level. Only the console holds records back until the banner is complete. */
  #log(record: LogRecord): void {
    this.#console.log(record);
    if (isAtLeast(record.level, this.#console.minimum)) this.#syslog?.write(record);
  }

  #showBanner(agent: Agent): void {
    this.#console.output('Starting Serf agent RPC...');
    this.#console.output('Serf agent running!');
    for (const line of bannerLines(agent.config, agent)) this.#console.info(line);
  }

  /** Tries all addresses once. The agent ends when none answers. */
  async #startJoin(agent: Agent): Promise<void> {
    const { startJoin, replayOnJoin: replay } = agent.config;
    if (startJoin.length === 0) return;
    this.#console.output(`Joining cluster...(replay: ${replay})`);
    try {
      const { signal } = this.#abandoned;
      const count = await joinListed(agent, startJoin, { replay, signal });
      if (signal.aborted) return;
      this.#console.info(`Join completed. Synced with ${count} initial agents`);
    } catch (error) {
      // An RPC client may have ended the agent meanwhile. `closed` then gives the exit code.
      if (!hasEnded(error)) throw error;
    }
  }

  async #dumpMetrics(stderr: TextSink): Promise<void> {
    const agent = await this.#startedAgent();
    // An agent that ends has no metrics any more.
    const text = await agent?.telemetry.dump().catch(() => undefined);
    if (text !== undefined) stderr.write(text);
  }

  /** Resolves only when all attempts have failed. */
  async #retryJoin(agent: Agent): Promise<number> {
    if (agent.config.retryJoin.length > 0) {
      const end = await retryJoin(agent, agent.config, this.#stopRetrying.signal);
      if (end === 'gave up') return 1;
      await joinOtherSeeds(agent, agent.config, this.#stopRetrying.signal);
    }
    return new Promise(() => {});
  }

  /** Resolves when an RPC client or this program ended the agent, or the engine failed. */
  async #closed(agent: Agent): Promise<number> {
    const end = await agent.closed;
    if (end.type === 'shutdown') return 0;
    const remedy = remedyOf(end.error) ?? 'start the agent again';
    this.#console.output(`Error: ${end.error.message} (${remedy})`);
    return 1;
  }

  async #endBySignal(agent: Agent, signal: AgentSignal): Promise<number> {
    const { leaveOnTerminate, skipLeaveOnInterrupt } = agent.config;
    const leaves = signal === 'SIGINT' ? !skipLeaveOnInterrupt : leaveOnTerminate;
    if (!leaves) return 1;

    this.#stopRetrying.abort();
    this.#console.output('Gracefully shutting down agent...');
    const left = agent.leave({ isTemporary: true }).then(
      () => ({ code: 0 }),
      (error: Error) => ({ code: 1, error }),
    );
    // A second signal of any kind ends the agent at once, without a message.
    const secondSignal = this.#signals.arrived().then(() => ({ code: 1 }));
    const end: { code: number; error?: Error } = await within(
      leaveLimitMs,
      Promise.race([left, secondSignal]),
      { code: 1 },
    );
    if (end.error !== undefined) this.#console.output(`Error: ${end.error.message}`);
    return end.code;
  }

  /**
   * Ends the agent after a signal during its start. Serf just dies, and its peers see a failure. Here, a node that has
   * met others leaves the cluster. The exit code is 1 in any case.
   */
  async #abandon(signal: AgentSignal): Promise<number> {
    this.#abandoned.abort();
    const agent = await within(shutdownLimitMs, this.#startedAgent(), undefined);
    const hasMet = agent?.members().some(({ name }) => name !== agent.config.node) === true;
    this.#console.fail('The agent was stopped before its start was complete');
    if (agent !== undefined && hasMet) await this.#endBySignal(agent, signal);
    return 1;
  }

  async #startedAgent(): Promise<Agent | undefined> {
    return this.#starting?.catch(() => undefined);
  }

  /** Waits for `work`, or for a signal that ends the agent. SIGHUP reloads the configuration meanwhile. */
  async #orSignal<T>(work: Promise<T>): Promise<{ value: T } | { signal: AgentSignal }> {
    const done = work.then((value) => ({ value }));
    for (;;) {
      const first = await Promise.race([done, this.#signals.arrived()]);
      const signal = this.#signals.take();
      if (signal === undefined) return first ?? done;
      this.#console.output(`Caught signal: ${signalWords[signal]}`);
      if (signal !== 'SIGHUP') return { signal };
      // Not awaited: the next signal must not wait until the cluster has received new tags.
      if (this.#reloader !== undefined) void this.#reloader.reload();
      else this.#reloadsAfterStart = true;
    }
  }
}

/** Whether the message of an error says everything. Other errors are faults of this program. */
function isExpected(error: unknown): error is Error {
  return (
    error instanceof ConfigError || error instanceof AgentStartError || error instanceof JoinError
  );
}

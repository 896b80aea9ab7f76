// An agent with plugins keeps V8's young generation small, which bounds its memory use during file
// transfers.

import { hostname } from 'node:os';
import type { ReloadReport } from '@tserf/client';
import { JoinError } from '@tserf/core';
import { remedyOf, systemErrorText, within } from '@tserf/core/internal';
import { ConfigError } from '../config/config-error.js';
import { hideValues, resolvedOf } from '../config/hide-values.js';
import { mergeLayers, referencesOf } from '../config/layers.js';
import { joinListed } from '../discovery/providers/join-listed.js';
import { hasEnded, retryJoin } from '../discovery/retry-join.js';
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
import { saveNodeName } from './config/saved-name.js';
import { bannerLines } from './console/banner.js';
import { Console, type TextSink } from './console/console.js';
import { limitHeapGrowth } from './heap-policy.js';
import { removePidFile, writePidFile } from './pid-file.js';
import { Reloader } from './reload/reloader.js';
import type { Agent } from './services.js';
import { type AgentSignal, type SignalQueue, signalWords } from './signals.js';
import { startAgent } from './start-agent.js';

/** Time limit for leaving after a signal, as in Serf (protocol/agent §10). */
const leaveLimitMs = 3_000;

/** How long an unresponsive engine may delay process exit. */
const shutdownLimitMs = 3_000;

/** `EX_CONFIG` from sysexits.h. The systemd unit does not restart the agent on this exit code. */
const retiredExitCode = 78;

/**
 * Serf exits with 1 on SIGTERM, as it does after an error. As the main process of a systemd unit,
 * the agent uses the shell's code for SIGTERM, so that the unit can tell a restart from a failure.
 */
function terminatedExitCode(): number {
  return process.env['SYSTEMD_EXEC_PID'] === String(process.pid) ? 143 : 1;
}

const runtimeWarning = `Warning: the agent is designed for Node.js. On ${otherRuntime}, some plugins may not work.`;

/** Default advice for when no `start_join` address responded. */
const joinFailedRemedy =
  'No agent could be joined: check the -join address, start an agent there, or use -retry-join to keep trying';

/** The kernel reparents orphans to PID 1, but Node.js can only reap its own children. */
const pidOneWarning =
  'agent: Running as PID 1, so background processes started by handlers will become zombies (start the container with "docker run --init", or run the agent under tini)';

export interface AgentProcessParts {
  readonly flags: AgentFlags;
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly signals: SignalQueue;
  readonly httpApp?: StartHttpApp | undefined;
  /** The RPC listener, if it is already open. */
  readonly rpcListener: RpcListener | undefined;
  /** Whether the agent owns the process, and may therefore prevent plugins from terminating it. */
  readonly ownsProcess: boolean;
}

/**
 * Runs an agent as a process, with the same startup, output, signal handling and exit codes as
 * `serf agent`.
 */
export class AgentProcess {
  readonly #parts: AgentProcessParts;
  readonly #console: Console;
  readonly #signals: SignalQueue;
  readonly #stopRetrying = new AbortController();
  /** Aborted if a signal interrupts startup, which suppresses any remaining startup output. */
  readonly #abandoned = new AbortController();
  /** Resolves when `start_join` and `retry_join` have each been tried once. */
  readonly #firstJoin = Promise.withResolvers<void>();
  #rpcListener: RpcListener | undefined;
  #syslog: Syslog | undefined;
  #starting: Promise<Agent> | undefined;
  #reloader: Reloader | undefined;
  #reloadsAfterStart = false;
  #isRetired = false;
  #endGuard: (() => void) | undefined;

  constructor(parts: AgentProcessParts) {
    this.#parts = parts;
    this.#console = new Console(parts.stdout);
    this.#signals = parts.signals;
    this.#rpcListener = parts.rpcListener;
    this.#signals.onMetricsRequest = () => void this.#dumpMetrics(parts.stderr);
  }

  /** Resolves to the exit code when the agent stops. */
  async run(): Promise<number> {
    if (this.#parts.ownsProcess && otherRuntime === undefined) limitHeapGrowth();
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

  /**
   * Resolves to undefined if startup failed or was interrupted. The reason has already been printed
   * in that case.
   */
  async #start(): Promise<Agent | undefined> {
    const { signal } = this.#abandoned;
    let layers: readonly SettingsLayer[] = [];
    try {
      layers = await this.#readLayers();
      const settings = mergeLayers(layers);
      // Open the port before loading plugins, which may take seconds.
      const rpcListener = await this.#openRpc(settings.rpc_addr || defaultConfig.rpcAddr);
      const config = await resolveLayers(layers, (line) => this.#console.output(line), {
        scope: 'start',
      });
      signal.throwIfAborted();
      this.#console.minimum = config.logLevel;
      if (config.enableSyslog) this.#syslog = await this.#openSyslog(config);
      signal.throwIfAborted();
      if (otherRuntime !== undefined) this.#console.output(runtimeWarning);
      this.#console.output('Starting Serf agent...');
      this.#starting = startAgent(config, {
        onLog: (record) => this.#log(record),
        httpApp: this.#parts.httpApp,
        rpcListener,
        reload: () => this.#reloadForClient(),
        firstJoin: this.#firstJoin.promise,
      });
      const agent = await this.#starting;
      signal.throwIfAborted();
      this.#reloader = this.#makeReloader(agent, { config, settings });
      if (!settings.node_name) await keepName(agent);
      // Write the PID file only now, so that an agent that fails to start doesn't overwrite the
      // file of a running agent.
      if (config.pidFile !== undefined) await writePidFile(config.pidFile);
      // Wait until the agent is online before printing the banner, because a script may join the
      // agent as soon as the banner appears.
      await agent.online;
      signal.throwIfAborted();
      this.#showBanner(agent);
      if (this.#parts.ownsProcess && process.pid === 1) agent.log('WARN', pidOneWarning);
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
      this.#console.fail(hideValues(error.message, resolvedOf(referencesOf(layers))));
      if (error instanceof JoinError) {
        const [first = '', ...rest] = remedyOf(error) ?? joinFailedRemedy;
        this.#console.output(`${first.toUpperCase()}${rest.join('')}`);
      }
      return undefined;
    }
  }

  /**
   * Opens the RPC listener, or reuses the open one. It is normally open already, unless its address
   * comes from a configuration file.
   */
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
    // Wait for startup to complete, because the RPC server starts accepting requests slightly
    // earlier.
    await this.#startedAgent();
    if (this.#reloader === undefined) throw new Error('the agent is shutting down');
    return this.#reloader.reload();
  }

  /**
   * Reads the configuration. If it contains plugins, this also installs the process guard before
   * any of them is loaded, because merely importing a plugin can do harm.
   */
  async #readLayers(): Promise<SettingsLayer[]> {
    const layers = await readLayers(this.#parts.flags);
    const hasPlugins = handlersOf(layers).some(({ runs }) => isPlugin(runs));
    if (!this.#parts.ownsProcess || !hasPlugins || this.#endGuard !== undefined) return layers;
    this.#endGuard = guardProcess((text) => void this.#logPluginError(text));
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

  /**
   * The console and syslog share a log level, but only the console buffers records until the banner
   * is complete.
   */
  #log(record: LogRecord): void {
    this.#console.log(record);
    if (isAtLeast(record.level, this.#console.minimum)) this.#syslog?.write(record);
  }

  #showBanner(agent: Agent): void {
    this.#console.output('Starting Serf agent RPC...');
    this.#console.output('Serf agent running!');
    for (const line of bannerLines(agent.config, agent)) this.#console.info(line);
  }

  /** Tries each address once. The agent exits if none responds. */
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
      // An RPC client may have shut the agent down in the meantime, in which case `closed` provides
      // the exit code.
      if (!hasEnded(error)) throw error;
    }
  }

  async #dumpMetrics(stderr: TextSink): Promise<void> {
    const agent = await this.#startedAgent();
    // Metrics are unavailable while the agent shuts down.
    const text = await agent?.telemetry.dump().catch(() => undefined);
    if (text !== undefined) stderr.write(text);
  }

  /**
   * Runs `retry_join`. Resolves to an exit code if all attempts fail, and otherwise never resolves.
   */
  async #retryJoin(agent: Agent): Promise<number> {
    if (agent.config.retryJoin.length > 0) {
      const { signal } = this.#stopRetrying;
      const end = await retryJoin(agent, agent.config, signal, this.#firstJoin.resolve);
      if (end === 'gave up') return 1;
    }
    this.#firstJoin.resolve();
    return new Promise(() => {});
  }

  /**
   * Resolves when the agent has been shut down by an RPC client or by this process, or the engine
   * has failed.
   */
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
    if (!leaves) return signal === 'SIGTERM' ? terminatedExitCode() : 1;

    this.#stopRetrying.abort();
    this.#console.output('Gracefully shutting down agent...');
    const left = agent.leave({ isTemporary: true }).then(
      () => ({ code: 0 }),
      (error: Error) => ({ code: 1, error }),
    );
    // A second signal of any kind makes the agent exit immediately, without a message.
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
   * Stops the agent after a signal during startup. Serf just exits in this case, and its peers see
   * a failure. Here, a node that already knows other members leaves the cluster first. The exit
   * code is always 1.
   */
  async #abandon(signal: AgentSignal): Promise<number> {
    this.#abandoned.abort();
    const agent = await within(shutdownLimitMs, this.#startedAgent(), undefined);
    const hasMet = agent?.members().some(({ name }) => name !== agent.config.node) === true;
    this.#console.fail('The agent was stopped before startup completed');
    if (agent !== undefined && hasMet) await this.#endBySignal(agent, signal);
    return 1;
  }

  async #startedAgent(): Promise<Agent | undefined> {
    return this.#starting?.catch(() => undefined);
  }

  /**
   * Waits for `work`, or for a signal that stops the agent. In the meantime, SIGHUP reloads the
   * configuration.
   */
  async #orSignal<T>(work: Promise<T>): Promise<{ value: T } | { signal: AgentSignal }> {
    const done = work.then((value) => ({ value }));
    for (;;) {
      const first = await Promise.race([done, this.#signals.arrived()]);
      const signal = this.#signals.take();
      if (signal === undefined) return first ?? done;
      this.#console.output(`Caught signal: ${signalWords[signal]}`);
      if (signal !== 'SIGHUP') return { signal };
      // Don't await the reload, so that the next signal isn't delayed until the cluster has
      // received the new tags.
      if (this.#reloader !== undefined) void this.#reloader.reload();
      else this.#reloadsAfterStart = true;
    }
  }
}

async function keepName({ config, log }: Agent): Promise<void> {
  if (config.node !== hostname())
    log(
      'INFO',
      `agent: Keeping the node name '${config.node}' although the host name has changed (to rename the node, set 'node_name')`,
    );
  await saveNodeName(config).catch((error) =>
    log(
      'WARN',
      `agent: Cannot save the node name, so it will change with the host name: ${systemErrorText(error)} (set 'node_name')`,
    ),
  );
}

/**
 * Whether an error is an expected failure whose message is sufficient. Any other error is a bug.
 */
function isExpected(error: unknown): error is Error {
  return (
    error instanceof ConfigError || error instanceof AgentStartError || error instanceof JoinError
  );
}

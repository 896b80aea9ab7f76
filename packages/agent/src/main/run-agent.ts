import type { StartHttpApp } from '../http/app.js';
import { RpcListener } from '../rpc/rpc-listener.js';
import { rpcSettings } from '../rpc/settings.js';
import type { AgentFlags } from './config/flags.js';
import type { TextSink } from './console/console.js';
import { SignalQueue, type SignalSource } from './signals.js';

export interface RunOptions {
  readonly flags: AgentFlags;
  /** Everything for the operator, errors included, as in Serf. */
  readonly stdout: TextSink;
  /** The metrics that SIGUSR1 asks for. */
  readonly stderr: TextSink;
  /** Serves the HTTP paths other than `/metrics`, `/healthz` and `/readyz`, for example `startDashboard` of `@tserf/dashboard`. */
  readonly httpApp?: StartHttpApp | undefined;
  /**
   * Default: the signals of this process. The process then belongs to the agent: it is called `tserf`, and its signals
   * stay handled until it exits, so that a late one cannot change the exit code.
   */
  readonly signals?: SignalSource | undefined;
}

/**
 * Runs an agent as a command does, until it ends, with Serf's output, signals and exit codes (protocol/agent §7, §10).
 * Resolves to the exit code; by then everything is closed.
 *
 * This file imports little on purpose: signals and RPC clients may arrive a few milliseconds after the process started.
 */
export async function runAgent(options: RunOptions): Promise<number> {
  const { signals: source, ...parts } = options;
  // For `pidof tserf`, `killall tserf` and `start-stop-daemon --name tserf`.
  if (source === undefined) process.title = 'tserf';
  const signals = new SignalQueue(source ?? process);
  const rpcListener = openEarly(options.flags);
  if (source === undefined) (await import('@tserf/core/engine-thread')).prepareThread();
  const { AgentProcess } = await import('./agent-process.js');
  const agent = new AgentProcess({
    ...parts,
    signals,
    rpcListener,
    ownsProcess: source === undefined,
  });
  try {
    return await agent.run();
  } finally {
    await agent.close();
    if (source !== undefined) signals.close();
  }
}

/** Opens the RPC port at once, unless its address may stand in a configuration file. */
function openEarly({ 'rpc-addr': address, configPaths = [] }: AgentFlags): RpcListener | undefined {
  if (address === undefined && configPaths.length > 0) return undefined;
  return new RpcListener(address ?? rpcSettings.rpc_addr.default);
}

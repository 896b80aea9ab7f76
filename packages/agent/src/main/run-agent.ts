// Scripts often start an agent and call it immediately. So the RPC port opens before anything else
// is loaded, or right after the configuration files are read if they might set its address. Clients
// wait until the server takes over. The engine thread starts at the same time.

import type { StartHttpApp } from '../http/app.js';
import { RpcListener } from '../rpc/rpc-listener.js';
import { rpcSettings } from '../rpc/settings.js';
import type { AgentFlags } from './config/flags.js';
import type { TextSink } from './console/console.js';
import { setProcessTitle } from './process-title.js';
import { SignalQueue, type SignalSource } from './signals.js';

export interface RunOptions {
  readonly flags: AgentFlags;
  /** Receives all output for the operator, including errors, as in Serf. */
  readonly stdout: TextSink;
  /** Receives the metrics dump on SIGUSR1. */
  readonly stderr: TextSink;
  /**
   * Serves the HTTP paths other than `/metrics`, `/healthz` and `/readyz`. An example is
   * `startDashboard` from `@tserf/dashboard`.
   */
  readonly httpApp?: StartHttpApp | undefined;
  /**
   * The source of signals. Defaults to this process, which the agent then owns: it sets the process
   * title to `tserf`, and keeps handling signals until exit so that a late signal cannot change the
   * exit code.
   */
  readonly signals?: SignalSource | undefined;
}

/**
 * Runs an agent as `tserf agent` does, with Serf's output, signal handling and exit codes
 * (protocol/agent §7, §10).
 *
 * This module deliberately imports very little, because signals and RPC clients may arrive
 * milliseconds after the process starts.
 *
 * @returns The exit code, once the agent has stopped and everything is closed.
 * @example
 * ```ts
 * const { stdout, stderr } = process;
 * process.exitCode = await runAgent({ flags: { node: 'web-1' }, stdout, stderr });
 * ```
 */
export async function runAgent(options: RunOptions): Promise<number> {
  const { signals: source, ...parts } = options;
  if (source === undefined) setProcessTitle();
  // The service and the image set this to save memory. glibc has read it by now, and it would slow
  // down the multithreaded programs that scripts and hooks start.
  if (source === undefined && process.env['MALLOC_ARENA_MAX'] === '1')
    delete process.env['MALLOC_ARENA_MAX'];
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

/** Opens the RPC port immediately, unless a configuration file might set its address. */
function openEarly({ 'rpc-addr': address, configPaths = [] }: AgentFlags): RpcListener | undefined {
  if (address === undefined && configPaths.length > 0) return undefined;
  return new RpcListener(address ?? rpcSettings.rpc_addr.default);
}

// All that the observer learns from tserf: exit codes, and the documented JSON output.
import { call, tserf } from '../../harness/agents.ts';
import { Running } from '../../harness/processes.ts';
import type { SiteAgent } from './site.ts';
import type { Output, StatusSample } from './timeline.ts';

/** Only catches a command that hangs. */
const commandLimitMs = 300_000;

/** Runs a signed command in a process of its own, without a terminal. */
export async function runCommand(
  agent: SiteAgent,
  identity: string,
  args: readonly string[],
): Promise<Output> {
  const startMs = Date.now();
  const running = new Running(tserf.command, [
    ...tserf.before,
    ...args,
    `-identity=${identity}`,
    ...flagsFor(agent),
  ]);
  const timer = setTimeout(() => running.signal('SIGKILL'), commandLimitMs);
  const exitCode = await running.exited.finally(() => clearTimeout(timer));
  const { stdout, stderr } = running;
  if (exitCode > 128)
    throw new Error(`tserf ${args.join(' ')} did not finish:\n${stdout}${stderr}`);
  const { result, reason, nodes } = stdout.startsWith('{')
    ? JSON.parse(stdout)
    : { reason: stdout };
  const message = [reason, stderr].join('\n').trim();
  return { startMs, endMs: Date.now(), exitCode, result, nodes: result ? nodes : [], message };
}

/** Resolves to undefined if the agent is unreachable. */
export async function readStatus(agent: SiteAgent): Promise<StatusSample | undefined> {
  const startMs = Date.now();
  const { code, stdout } = await call(tserf, 'status', '-rpc-timeout=10s', ...flagsFor(agent));
  if (code !== 0 && !stdout.startsWith('{')) return undefined;
  const { headline, services, rollouts } = JSON.parse(stdout);
  return {
    startMs,
    endMs: Date.now(),
    via: agent.node,
    exitCode: code,
    headline: headline.text,
    serving: services.find(({ name }: { name: string }) => name === 'shop')?.serving ?? 0,
    isRollingOut: rollouts.length > 0,
  };
}

/** Looks up the result of a command that lost its agent, as the operator would have to. */
export async function resultInHistory(
  agent: SiteAgent,
  { startMs }: Output,
): Promise<string | undefined> {
  const { stdout } = await call(tserf, 'history', ...flagsFor(agent));
  const entries: { action: string; started_at: string; result: string }[] = JSON.parse(stdout);
  return entries.find(
    (entry) => entry.action !== 'reconcile' && Date.parse(entry.started_at) >= startMs,
  )?.result;
}

function flagsFor({ rpc }: SiteAgent): string[] {
  return ['-format=json', `-rpc-addr=${rpc}`];
}

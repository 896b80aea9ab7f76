// All that the observer learns from tserf: exit codes, and the documented JSON output.
import { call, tserf } from '../../harness/agents.ts';
import { eventually } from '../../harness/eventually.ts';
import { Running } from '../../harness/processes.ts';
import type { SiteAgent } from './site.ts';
import type { Output, StatusSample } from './timeline.ts';

/** Only catches a command that hangs. */
const commandLimitMs = 300_000;

const verdicts: Readonly<Record<string, StatusSample['verdict']>> = {
  outage: 'down',
  maintenance: 'down',
  stopped: 'down',
  undeployed: 'down',
  starting: 'unknown',
  unknown: 'unknown',
};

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
  const json = stdout.startsWith('{') ? JSON.parse(stdout) : { reason: stdout };
  const report = args[1] === 'stop' ? stopReport(json) : json;
  const { result, reason, nodes } = (args[0] === 'secret' && json.rollout) || report;
  const message = [reason, stderr].join('\n').trim();
  return { startMs, endMs: Date.now(), exitCode, result, nodes: result ? nodes : [], message };
}

/** Puts the JSON output of `deploy stop` in the terms of a rollout. */
function stopReport(json: { ok?: boolean; nodes?: { name: string; stopped: boolean }[] }) {
  if (json.nodes === undefined) return json;
  const nodes = json.nodes.map((node) => ({ ...node, state: node.stopped ? 'done' : 'running' }));
  return { result: json.ok ? 'succeeded' : 'incomplete', nodes };
}

/** Resolves to undefined if the agent is unreachable. */
export async function readStatus(agent: SiteAgent): Promise<StatusSample | undefined> {
  const startMs = Date.now();
  const { code, stdout } = await call(tserf, 'status', '-rpc-timeout=10s', ...flagsFor(agent));
  if (code !== 0 && !stdout.startsWith('{')) return undefined;
  const { headline, services, rollouts } = JSON.parse(stdout);
  const shop = services.find(({ name }: { name: string }) => name === 'shop');
  const isStillRunning = shop?.nodes.some(({ state }: { state: string }) => state === 'stopping');
  return {
    startMs,
    endMs: Date.now(),
    via: agent.node,
    exitCode: code,
    headline: headline.text,
    serving: shop?.serving ?? 0,
    verdict: isStillRunning ? 'up' : (verdicts[shop?.state] ?? 'up'),
    isRollingOut: rollouts.length > 0,
  };
}

/** Waits until each of these agents lists all of them as alive. */
export async function untilAllAlive(agents: readonly SiteAgent[]): Promise<void> {
  const check = async () => {
    for (const agent of agents) {
      const { code, stdout, stderr } = await call(
        tserf,
        'members',
        '-status=alive',
        ...flagsFor(agent),
      );
      if (code !== 0 || JSON.parse(stdout).members.length !== agents.length)
        throw new Error(`${agent.node} does not list all nodes as alive:\n${stdout}${stderr}`);
    }
  };
  await eventually(check, { withinMs: 120_000, everyMs: 500 });
}

/** Waits until an agent knows that this many nodes accept the app. */
export async function untilAccepted(agent: SiteAgent, count: number): Promise<void> {
  const check = async () => {
    const { stdout, stderr } = await call(tserf, 'status', ...flagsFor(agent));
    if (!stdout.startsWith('{') || JSON.parse(stdout).services[0]?.total !== count)
      throw new Error(`${agent.node} does not list ${count} nodes of the app:\n${stdout}${stderr}`);
  };
  await eventually(check, { withinMs: 120_000, everyMs: 500 });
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

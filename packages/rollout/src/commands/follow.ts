import { pause } from '@tserf/agent/plugin';
import {
  type AgentContext,
  CommandError,
  failureText,
  type Outcome,
  printLine,
  type RpcClient,
  rpcTarget,
  showValue,
} from '@tserf/command';
import type { RolloutKind } from '../protocol/kind.js';
import type { Progress } from '../protocol/progress.js';
import { rolloutJson } from './json.js';
import { openRolloutView, resultText } from './progress-text.js';

const pollMs = 250;

/** How long the agent may be unreachable: a rollout may restart the agent that coordinates it. */
const restartLimitMs = 30_000;

interface FollowOptions {
  readonly client: RpcClient;
  readonly kind: RolloutKind;
  readonly review: ((progress: Progress, client: RpcClient) => Promise<Progress>) | undefined;
}

/** Shows the progress of a rollout until it finishes. The rollout continues if the command exits early. */
export async function followRollout(
  { flags, io, connect }: AgentContext<Record<never, never>>,
  first: Progress,
  { client, kind, review }: FollowOptions,
): Promise<Outcome> {
  const { resource } = first;
  const hint = `see "tserf ${kind.command} status ${showValue(resource)}"`;
  const show = flags.format === 'text' ? openRolloutView(io) : () => {};
  const stopping = new AbortController();
  const ignoreSignal = io.onSignal('SIGINT', () => stopping.abort());
  let agent = client;
  let progress = first;
  let note: string | undefined;
  let heardMs = Date.now();
  try {
    while (progress.end === undefined) {
      show(progress);
      await pause(pollMs, stopping.signal);
      if (stopping.signal.aborted) {
        const stop = `stop it with "tserf ${kind.command} unlock ${showValue(resource)}"`;
        printLine(io.stderr, `It continues in the background: ${hint}, or ${stop}`);
        return 1;
      }
      let latest: Progress | null = progress;
      try {
        latest = await agent.call(kind.protocol.requests.progress, { resource });
        heardMs = Date.now();
      } catch (error) {
        if (Date.now() - heardMs > restartLimitMs)
          throw new CommandError(`${failureText(error)}: ${hint} on another agent`);
        await agent.close();
        agent = await connect(rpcTarget(flags, io.env)).catch(() => agent);
      }
      if (latest?.id !== first.id) throw new CommandError(`the agent was restarted: ${hint}`);
      progress = latest;
    }
    show(progress);
    progress = (await review?.(progress, agent)) ?? progress;
    note = await downMembersNote(progress, agent);
  } finally {
    ignoreSignal();
    await agent.close();
  }
  const ok = isSuccess(progress);
  return {
    text: resultText(progress),
    json: rolloutJson(progress, ok),
    ...(note !== undefined && { note }),
    exitCode: ok ? 0 : 1,
  };
}

/** Without `-to`, members that are down do not count as targets, because nobody knows whether they have the plugin. */
async function downMembersNote(
  { spec, end, nodes, away }: Progress,
  client: RpcClient,
): Promise<string | undefined> {
  const isForAll = spec !== undefined && Object.keys(spec.to).length === 0;
  if (!isForAll || end?.result !== 'succeeded') return undefined;
  const reported = new Set([...away, ...nodes.map(({ name }) => name)]);
  // The rollout has succeeded, even if its agent is restarting now.
  const members = await client.members().catch(() => []);
  const down = members.filter(({ name, status }) => status === 'failed' && !reported.has(name));
  if (down.length === 0) return undefined;
  const names = down.map(({ name }) => showValue(name)).sort();
  return `Down, and changed when they return if they have the plugin: ${names.join(', ')}`;
}

function isSuccess({ action, nodes, end, isRefused }: Progress): boolean {
  // A rollback counts as succeeded even if nodes fail, so the exit code must report them.
  const isPartial = action === 'rollback' && nodes.some(({ state }) => state === 'failed');
  return end?.result === 'succeeded' && !isRefused && !isPartial;
}

import {
  askMembers,
  CommandError,
  type Io,
  outputsOf,
  printLine,
  type RpcClient,
  showValue,
} from '@tserf/command';
import { readSpec } from '@tserf/rollout/protocol';
import type { Recipient } from '../../../shared/recipients/recipients-file.js';
import { type Confirmation, createChallenge } from '../../secrets/confirmation.js';
import { listNames } from '../../secrets/names.js';
import { type Base, secretsProtocol } from '../../secrets/protocol.js';
import { askSecrets, refuseIfSilent } from './overview.js';

/** Another command may commit between reading the base and confirming it. */
const attemptsLimit = 3;

const timeoutMs = 10_000;

/**
 * Returns the version that a change builds on, once the app's nodes have confirmed that it is the
 * newest: at least one has it, and none knows a newer one.
 *
 * @param nodes The live nodes whose keys the user has confirmed.
 * @throws {CommandError} If a node is silent, or the nodes do not confirm the agent's version.
 */
export async function askConfirmedBase(
  client: RpcClient,
  app: string,
  nodes: readonly Recipient[],
  io: Io,
): Promise<Base> {
  for (let attempt = 1; ; attempt += 1) {
    const { base } = await askSecrets(client, app);
    const { current, behind, denied } = await askNodes(client, app, base, nodes);
    if (denied.length === 0 && current.length > 0) {
      const note = `Only ${listNames(current)} confirmed the current secrets. These nodes are behind: ${listNames(behind)}`;
      if (behind.length > 0) printLine(io.stderr, showValue(note));
      return base;
    }
    if (attempt < attemptsLimit) continue;
    const who = denied.length > 0 ? `${listNames(denied)} did not` : 'no node could';
    const remedy =
      denied.length > 0
        ? `repeat the command through ${denied[0]}`
        : `see "tserf secret list ${app}"`;
    throw new CommandError(
      showValue(
        `nothing was changed, because ${who} confirm that this agent knows the newest secrets of ${app}: ${remedy}`,
      ),
    );
  }
}

async function askNodes(
  client: RpcClient,
  app: string,
  base: Base,
  nodes: readonly Recipient[],
): Promise<Record<Confirmation, string[]>> {
  const spec = base.spec && readSpec({ spec: base.spec });
  const question = { app, base: spec && { id: spec.id, atMs: spec.atMs } };
  const challenges = new Map(
    await Promise.all(
      nodes.map(async ({ node, key }) => [node, await createChallenge(question, key)] as const),
    ),
  );
  async function* ask([node = '']: readonly string[]) {
    const request = challenges.get(node)?.request;
    if (request !== undefined)
      yield* client.ask(secretsProtocol.queries.confirmSecrets, request, {
        nodes: [node],
        timeoutMs,
      });
  }
  const names = [...challenges.keys()];
  const replies = await askMembers(names, ask, { tries: 2, batchSize: 1, concurrency: 64 });
  refuseIfSilent(app, replies.silent);
  const { outputs, unknown } = outputsOf(replies);
  const [failure] = [...unknown].map(([node, reason]) => `${node} says: ${reason}`);
  if (failure !== undefined)
    throw new CommandError(showValue(`nothing was changed, because ${failure}`));

  const answers: Record<Confirmation, string[]> = { current: [], behind: [], denied: [] };
  for (const [node, { interpret }] of challenges)
    answers[interpret(outputs.get(node) ?? null)].push(node);
  return answers;
}

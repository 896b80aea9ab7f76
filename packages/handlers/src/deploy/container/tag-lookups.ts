// The coordinator may have neither Docker nor registry credentials, so a target resolves the tag to
// a digest.

import { randomUUID } from 'node:crypto';
import { pause, reasonOf } from '@tserf/agent/experimental';
import { askMembers, type HandlerContext, type InputOf, TserfError } from '@tserf/agent/plugin';
import type { Content } from '@tserf/rollout';
import { downloadLimitMs } from './images.js';
import { containerProtocol, type LookupReply } from './protocol.js';

type LookupRequest = InputOf<typeof containerProtocol.queries.lookUpTag>;

/** How long a reply waits for a running lookup. */
const replyWaitMs = 1_000;

const queryTimeoutMs = 10_000;

/** Maximum number of nodes to try. */
const nodesLimit = 3;

/** The responder's side of `lookUpTag`. Runs one lookup at a time per app. */
export class TagLookups {
  readonly #last = new Map<string, { id: string; isDone: boolean; reply: Promise<LookupReply> }>();

  /** @param lookUp Resolves to the digest. */
  async answer({ id, app }: LookupRequest, lookUp: () => Promise<string>): Promise<LookupReply> {
    let lookup = this.#last.get(app);
    if (lookup === undefined || (lookup.isDone && lookup.id !== id)) {
      const started = { id, isDone: false, reply: replyOf(lookUp()) };
      void started.reply.then(() => {
        started.isDone = true;
      });
      this.#last.set(app, started);
      lookup = started;
    }
    const reply = await Promise.race([lookup.reply, pause(replyWaitMs)]);
    return (lookup.id === id && reply) || { status: 'running' };
  }
}

/**
 * Asks one of these nodes to resolve a version's tag. Resolves to the spec's content, or to
 * undefined if the app is not a container.
 *
 * @throws {TserfError} If no node can pull the image.
 */
export async function lookUpTag(
  context: HandlerContext,
  nodes: readonly string[],
  { app, version }: Omit<LookupRequest, 'id'>,
): Promise<Content | undefined> {
  let problem: string | undefined;
  for (const node of nodes.slice(0, nodesLimit)) {
    const reply = await awaitLookup(context, node, { id: randomUUID(), app, version });
    if (reply.status === 'found') return { digest: reply.digest, isFromTag: true };
    if (reply.status === 'failed') problem ??= `${node}: ${reply.reason}`;
  }
  if (problem !== undefined)
    throw new TserfError('FAILED', `cannot look up ${app} ${version}: ${problem}`);
  return undefined;
}

async function awaitLookup(context: HandlerContext, node: string, request: LookupRequest) {
  const options = { nodes: [node], timeoutMs: queryTimeoutMs, signal: context.signal };
  const ask = () => context.ask(containerProtocol.queries.lookUpTag, request, options);
  for (const untilMs = performance.now() + downloadLimitMs; performance.now() < untilMs;) {
    // Asking again is safe, because the ID identifies the lookup.
    const reply = (await askMembers([node], ask, { tries: 2 })).replies.get(node);
    if (reply?.status !== 'ok')
      return { status: 'failed', reason: reply?.message ?? 'no response' } as const;
    if (reply.output.status !== 'running') return reply.output;
    await pause(100, context.signal);
  }
  return { status: 'failed', reason: 'the download timed out' } as const;
}

function replyOf(digest: Promise<string>): Promise<LookupReply> {
  return digest.then(
    (found) => ({ status: 'found', digest: found }),
    (error) => ({ status: 'failed', reason: reasonOf(error).slice(0, 1_000) }),
  );
}

import { type CallFunctions, freeBytes, type HandlerContext, pause } from '@tserf/agent/plugin';
import type { ContentStore } from '../content/content-store.js';
import type { Engine } from '../engine/engine.js';
import { collectHistory } from '../history/collect-history.js';
import { askAll, type RolloutHost } from '../host/host.js';
import type { Content, RolloutKind, RolloutProtocol } from '../protocol/kind.js';
import type { StageRequest } from '../protocol/requests.js';
import { versionSha256 } from '../protocol/spec.js';
import { startMs } from '../reconciliation/reconciler.js';
import type { ProposedUpdate, RolloutFunctions } from './definition.js';
import { problemWith } from './validate.js';

interface Parts {
  readonly context: HandlerContext;
  readonly kind: RolloutKind;
  readonly engine: Engine;
  readonly files: ContentStore;
  readonly functions: Pick<RolloutFunctions, 'admit' | 'resolveContent'>;
}

/** Answers the clients of this agent. Errors have messages for the operator. */
export function requestFunctions(parts: Parts): CallFunctions<RolloutProtocol['requests']> {
  const { context, kind, engine, files } = parts;
  const { requests } = engine;
  const joinedByMs = performance.now() + startMs;

  return {
    ...requests,
    async upload({ id, offset }, { bytes }) {
      await files.upload(id, offset, bytes);
      freeBytes(bytes);
      return null;
    },
    stage: (request, { bytes }) => stage(parts, request, bytes),
    turn(input) {
      if (input.change.type === 'update') files.keepPending(versionSha256(input.change));
      return requests.turn(input);
    },
    async status(input) {
      await awaitMembers(context, joinedByMs);
      return requests.status(input);
    },
    async statusWithOutput(input) {
      await awaitMembers(context, joinedByMs);
      return requests.statusWithOutput(input);
    },
    async history({ sinceMs }) {
      const history = await collectHistory(engine.parts.host, sinceMs);
      return { kind: { command: kind.command, noun: kind.noun }, ...history };
    },
  };
}

/** The content of a version, if some member has kept it. */
export async function findContent(host: RolloutHost, resource: string, version: string) {
  const replies = await askAll(host, 'find', { resource, version });
  return [...replies.values()].find(({ content }) => content !== undefined)?.content;
}

/** Lets the plugin check an update, stores its file, and resolves its content. That may take minutes. */
async function stage(
  { kind, files, functions }: Parts,
  request: StageRequest,
  attached: Uint8Array,
): Promise<Content> {
  const { resource, version, sha256, content = {}, params = {} } = request;
  const bytes = request.file?.type === 'inline' ? attached : undefined;
  const update: ProposedUpdate = { resource, version, content, bytes, sha256, params };
  await functions.admit?.(update);
  const file =
    request.file?.type === 'upload'
      ? await files.finishUpload(request.file.id)
      : bytes && (await files.add([bytes]));
  const sent = file === undefined ? content : { ...content, file };
  const resolved = (await functions.resolveContent?.({ ...update, content: sent })) ?? sent;
  const actual = versionSha256({ version, content: resolved });
  if (sha256 !== undefined && actual !== undefined && actual !== sha256)
    throw new Error(`${version} has the checksum sha256:${actual}, not sha256:${sha256}`);
  const problem = await problemWith(kind.content, resolved);
  if (problem !== undefined) throw new Error(`invalid content: ${problem}`);
  return resolved;
}

/** An agent that has just started is alone, or takes the members of its snapshot for failed ones. */
async function awaitMembers({ members, signal }: HandlerContext, untilMs: number): Promise<void> {
  const isAlone = () => members().filter(({ status }) => status === 'alive').length < 2;
  while (performance.now() < untilMs && isAlone() && !signal.aborted) await pause(100, signal);
}

import { freeBytes, pause } from '@tserf/agent/experimental';
import { type CallFunctions, type HandlerContext, TserfError } from '@tserf/agent/plugin';
import type { ContentStore } from '../content/content-store.js';
import type { Engine } from '../engine/engine.js';
import { collectHistory } from '../history/collect-history.js';
import { askAll } from '../host/host.js';
import { countChanges } from '../manifest/changes.js';
import type { ManifestLimits } from '../manifest/manifest.js';
import type { RolloutKind, RolloutProtocol } from '../protocol/kind.js';
import type { StageRequest } from '../protocol/requests.js';
import { manifestOf } from '../protocol/spec.js';
import { startMs } from '../reconciliation/reconciler.js';
import type { ProposedUpdate, RolloutFunctions } from './definition.js';
import { problemWith } from './validate.js';

interface Parts {
  readonly context: HandlerContext;
  readonly kind: RolloutKind;
  readonly engine: Engine;
  readonly content: ContentStore;
  /** Returns the file limits, or undefined if the plugin accepts no files. */
  limits(): ManifestLimits | undefined;
  readonly functions: Pick<RolloutFunctions, 'admit' | 'resolveContent'>;
}

/**
 * Creates the handlers for requests from this agent's clients. Error messages are shown to the
 * operator.
 */
export function requestFunctions(parts: Parts): CallFunctions<RolloutProtocol['requests']> {
  const { context, kind, engine, content } = parts;
  const { requests } = engine;
  const joinedByMs = performance.now() + startMs;

  return {
    ...requests,
    limits: () => parts.limits() ?? null,
    async missing({ manifest }) {
      if (parts.limits() === undefined)
        throw new TserfError('INVALID', 'this plugin accepts no files');
      return content.missing(manifest);
    },
    async upload(request, { bytes }) {
      if (parts.limits() === undefined)
        throw new TserfError('INVALID', 'this plugin accepts no files');
      await content.receive(request, bytes);
      freeBytes(bytes);
      return null;
    },
    stage: (request) => stage(parts, request),
    async turn(input) {
      const manifest = input.change.type === 'update' ? manifestOf(input.change) : undefined;
      if (manifest !== undefined) await content.keepUpload(manifest);
      const turn = await requests.turn(input);
      if (input.change.type === 'rollback' && turn.status === 'ready') {
        const { resource, version } = input.change;
        const update = {
          resource,
          version,
          content: turn.draft.subject?.content ?? {},
          params: {},
        };
        await parts.functions.admit?.({ ...update, files: undefined, remark() {} });
      }
      return turn;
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

/** Returns a version's content, if it is desired or any member has retained it. */
export async function findContent({ parts }: Engine, resource: string, version: string) {
  const { host, store } = parts;
  // A node retains a version only some time after the commit, and may have an older one of that name.
  const desired = store.of(resource).findLast((spec) => spec.version === version);
  if (desired !== undefined) return { content: desired.content, silent: [] };
  const { replies, unknown, mismatch } = await askAll(
    host,
    'find',
    { resource, version },
    { tries: 2 },
  );
  const found = [...replies.values()].find(({ content }) => content !== undefined);
  return { content: found?.content, silent: unknown, mismatch };
}

/** Lets the plugin check an update and resolve its content, which may take minutes. */
async function stage({ kind, engine, content, functions }: Parts, request: StageRequest) {
  const manifest = manifestOf(request);
  const files = manifest === undefined ? undefined : content.files(manifest);
  const remarks: string[] = [];
  const remark = (text: string) => void remarks.push(text);
  const update: ProposedUpdate = { ...request, files, params: request.params ?? {}, remark };
  await functions.admit?.(update);
  const resolved = (await functions.resolveContent?.(update)) ?? request.content;
  const problem = await problemWith(kind.content, resolved);
  if (problem !== undefined) throw new TserfError('INVALID', `invalid content: ${problem}`);
  const newest = manifestOf(engine.parts.store.newest(request.resource));
  const changes = newest === undefined ? undefined : await files?.changesSince(newest);
  return { content: resolved, changes: changes && countChanges(changes), remarks };
}

/**
 * Waits for other members to appear. Right after startup, an agent either knows no other members or
 * still considers the members in its snapshot to have failed.
 */
async function awaitMembers({ members, signal }: HandlerContext, untilMs: number): Promise<void> {
  const isAlone = () => members().filter(({ status }) => status === 'alive').length < 2;
  while (performance.now() < untilMs && isAlone() && !signal.aborted) await pause(100, signal);
}

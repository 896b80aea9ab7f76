import { type CallFunctions, freeBytes, type HandlerContext, pause } from '@tserf/agent/plugin';
import type { ContentStore } from '../content/content-store.js';
import type { RolloutRequest } from '../coordinator/rollout.js';
import type { Engine } from '../engine/engine.js';
import { startMs } from '../executor/reconciler.js';
import type { Content, RolloutKind, RolloutProtocol } from '../protocol/kind.js';
import type { SpecDraft, UpdateRequest } from '../protocol/requests.js';
import { readSpec, versionSha256 } from '../protocol/spec.js';
import type { ProposedUpdate, RolloutFunctions } from './definition.js';
import type { Peers } from './peers.js';
import { clusterStatus } from './status.js';
import { problemWith } from './validate.js';

interface Parts {
  readonly context: HandlerContext;
  readonly kind: RolloutKind;
  readonly engine: Engine;
  readonly peers: Peers;
  readonly files: ContentStore;
  readonly functions: Pick<RolloutFunctions, 'admit' | 'resolveContent'>;
}

/** Answers the clients of this agent. Errors have messages for the operator. */
export function requestFunctions(parts: Parts): CallFunctions<RolloutProtocol['requests']> {
  const { context, kind, engine, peers, files } = parts;
  const { admission } = engine;
  const openedMs = performance.now();
  const status = (resource: string | undefined) =>
    clusterStatus({ engine, peers, members: context.members }, resource);
  const begin = (request: RolloutRequest) => engine.begin(request).progress;

  return {
    async upload({ id, offset }, { bytes }) {
      await files.upload(id, offset, bytes);
      freeBytes(bytes);
      return null;
    },
    signing: ({ resource }) => admission.rule(resource) ?? null,
    async draft(change, { bytes }) {
      switch (change.type) {
        case 'update':
          return [await draft(parts, await admit(parts, change, bytes), change.isKept)];
        case 'rollback':
          return [await draft(parts, admission.rollback(change), true)];
        case 'forget':
          return Promise.all(admission.forget(change).map((each) => admission.draft(each)));
      }
    },
    async start({ spec }) {
      const request = await admission.signed(spec);
      if (request.signed.content === undefined) throw new Error('the spec has no content');
      return begin(request);
    },
    async retire({ specs }) {
      const requests = await Promise.all(specs.map((spec) => admission.signed(spec)));
      if (requests.some(({ signed }) => signed.content !== undefined))
        throw new Error('a spec with content needs a rollout');
      await engine.forget(requests);
      return null;
    },
    update: async (update, { bytes }) => begin(await admit(parts, update, bytes)),
    rollback: (rollback) => begin(admission.rollback(rollback)),
    async forget(forget) {
      await engine.forget(admission.forget(forget));
      return null;
    },
    async restart({ resource, by, rollout, coordinator }) {
      const answers = await peers.ask({ type: 'tried', resource, rollout }, coordinator);
      const tried = readSpec(answers.get(coordinator)?.specs?.[0]);
      if (tried === undefined)
        throw new Error(`${coordinator} does not have this spec: repeat the command in a terminal`);
      const { to, plan, version, content, isRollback } = tried;
      const fetchContent = async () => content;
      return begin({ resource, to, by, plan, version, isRollback, fetchContent });
    },
    progress: ({ resource }) => engine.last(resource)?.progress ?? null,
    async unlock({ resource }) {
      const before = await status(resource);
      await peers.ask({ type: 'unlock', resource });
      return before;
    },
    async status({ resource }) {
      await awaitMembers(context, openedMs + startMs);
      return status(resource);
    },
    async history({ sinceMs }) {
      const byId = new Map(engine.history(sinceMs).map((entry) => [entry.id, entry]));
      for await (const entry of peers.history(sinceMs)) byId.set(entry.id, entry);
      const entries = [...byId.values()].sort((one, other) => one.endedMs - other.endedMs);
      return { kind: { command: kind.command, noun: kind.noun }, entries };
    },
  };
}

/** The content of a version, if some member has kept it. */
export async function findContent(peers: Peers, resource: string, version: string) {
  const answers = await peers.ask({ type: 'find', resource, version });
  return [...answers.values()].find(({ content }) => content !== undefined)?.content;
}

/** Lets the plugin check an update, and stores its file. The content is resolved later, because that may take minutes. */
async function admit(
  { kind, files, functions }: Parts,
  request: UpdateRequest,
  attached: Uint8Array,
): Promise<RolloutRequest> {
  const { resource, version, to, by, plan, sha256, content = {}, params = {} } = request;
  const bytes = request.file?.type === 'inline' ? attached : undefined;
  const update: ProposedUpdate = { resource, version, content, bytes, sha256, params };
  await functions.admit?.(update);
  const file =
    request.file?.type === 'upload'
      ? await files.finishUpload(request.file.id)
      : bytes && (await files.add([bytes]));
  const sent = file === undefined ? content : { ...content, file };

  async function fetchContent(): Promise<Content> {
    const resolved = (await functions.resolveContent?.({ ...update, content: sent })) ?? sent;
    const actual = versionSha256({ version, content: resolved });
    if (sha256 !== undefined && actual !== undefined && actual !== sha256)
      throw new Error(`${version} has the checksum sha256:${actual}, not sha256:${sha256}`);
    const problem = await problemWith(kind.content, resolved);
    if (problem !== undefined) throw new Error(`invalid content: ${problem}`);
    return resolved;
  }
  return { resource, version, to, by, plan, fetchContent };
}

/** @param isKept The signer lacks the content, so other members are asked for the spec in which it was signed. */
function draft(
  { engine, peers }: Parts,
  request: RolloutRequest,
  isKept = false,
): Promise<SpecDraft> {
  const { resource, version } = request;
  async function askOthers() {
    const answers = await peers.ask({ type: 'find', resource, version });
    return [...answers.values()].flatMap(({ specs = [] }) => specs);
  }
  return engine.admission.draft(request, isKept ? askOthers : undefined);
}

/** An agent that has just started is alone, or takes the members of its snapshot for failed ones. */
async function awaitMembers({ members, signal }: HandlerContext, untilMs: number): Promise<void> {
  const isAlone = () => members().filter(({ status }) => status === 'alive').length < 2;
  while (performance.now() < untilMs && isAlone() && !signal.aborted) await pause(100, signal);
}

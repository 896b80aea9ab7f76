// See docs/internals/protocol/rollouts.md, "Dry runs".

import { createMutex } from '@tserf/agent/experimental';
import type { NodeParts } from '../executor/executors.js';
import { orTimeout } from '../host/host.js';
import { countChanges } from '../manifest/changes.js';
import { has } from '../node-plan/facts.js';
import { isLasting, rejected } from '../protocol/authorize.js';
import { bareResult, dryRunLimits, type NodePreview } from '../protocol/dry-run.js';
import { clipOutput, clipReason } from '../protocol/limits.js';
import type { MessageInput, MessageReply, Rejection } from '../protocol/messages.js';
import { readDryRun } from '../protocol/read-spec.js';
import { isProven } from '../protocol/rollout-key.js';
import { type DryRunSpec, previewedUpdate, type VersionSpec } from '../protocol/spec.js';
import type { Preview } from '../resource/resource.js';
import { stepError } from '../resource/service.js';

/** How long to delay a reply while a preview is running. */
const replyWaitMs = 500;

/** Number of preview results to retain until their coordinators fetch them. */
const keptLimit = 10;

/** The target's side of dry runs. It takes no lease and leaves no trace except in the audit log. */
export class Previews {
  readonly #parts: NodeParts;
  /** Keyed by spec ID. */
  readonly #kept = new Map<
    string,
    { readonly spec: DryRunSpec; readonly result: Promise<NodePreview> }
  >();
  readonly #running = new Set<DryRunSpec>();
  readonly #serialize = createMutex();

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  /** The specs whose content is in use. */
  get specs(): readonly VersionSpec[] {
    return [...this.#running].map(previewedUpdate);
  }

  /**
   * Starts a preview, or returns its result if it has finished. The result may reveal file
   * contents, so it is only sent to the holder of the spec's key.
   */
  async handle(message: MessageInput<'preview'>): Promise<MessageReply<'preview'>> {
    const { host, verifier } = this.#parts;
    const spec = readDryRun(message.envelope);
    if (spec === undefined) return refusal('the spec is malformed');
    if (!isProven(spec, { type: 'preview', node: host.self.name }, message.proof))
      return refusal('the message is not signed with the key of the dry run');
    const rejection = await verifier.actionRejection(spec);
    if (rejection !== undefined) return refusal(rejection.message);
    if (!this.#kept.has(spec.id) && this.#running.size >= keptLimit) return { status: 'running' };
    const { result } = this.#kept.get(spec.id) ?? this.#start(spec, message.sources);
    const preview = await orTimeout(host, replyWaitMs, result);
    return preview === undefined ? { status: 'running' } : { status: 'done', preview };
  }

  #start(spec: DryRunSpec, sources: readonly string[]) {
    this.#running.add(spec);
    const result = this.#serialize(() => this.#preview(spec, sources))
      .catch((error) => ({ ...bareResult('failed'), ...problemOf(error) }))
      .finally(() => this.#running.delete(spec));
    const entry = { spec, result };
    this.#kept.set(spec.id, entry);
    for (const [id, kept] of this.#kept)
      if (this.#kept.size > keptLimit && !this.#running.has(kept.spec)) this.#kept.delete(id);
    return entry;
  }

  async #preview(signed: DryRunSpec, sources: readonly string[]): Promise<NodePreview> {
    const spec = previewedUpdate(signed);
    const { host, verifier, executors } = this.#parts;
    const resource = host.resource(spec.resource);
    if (resource === undefined)
      return rejectedResult(rejected('not-a-target', host.whyMissing(spec.resource)));
    const rejection =
      (await verifier.accept(signed)) ?? (await executors.rejection(resource, spec));
    if (rejection !== undefined) return rejectedResult(rejection);
    const executor = executors.find(spec.resource);
    const stateProblem = executor?.facts.stateProblem;
    if (stateProblem !== undefined) return rejectedResult(rejected('refused', stateProblem));
    const missing = await executor?.condition.missingPrerequisite();
    if (missing !== undefined) return rejectedResult(rejected('not-ready', missing));

    const step = { signal: host.signal, sources, enter: () => {} };
    const preview = (await resource.preview?.(spec, step)) ?? { changes: [] };
    await verifier.record(signed, 'succeeded', 'dry run');
    const { changes, isValidated, problem } = preview;
    const stop = executor?.facts.specs.stop;
    const isUnchanged =
      changes.length === 0 &&
      executor &&
      has(executor.facts, spec) &&
      !(await executor.condition.damage());
    return {
      version: executor?.actual?.version,
      impact: await executor?.steps.impactOf(spec, { waiting: step }),
      stop: stop && (await verifier.describeStop(stop)),
      counts: countChanges(changes),
      changes: clipChanges(changes),
      result: isUnchanged ? 'unchanged' : isValidated ? 'validated' : 'accepted',
      ...(problem !== undefined && !isUnchanged && problemOf(problem)),
    };
  }
}

function refusal(reason: string): MessageReply<'preview'> {
  return { status: 'done', preview: bareResult('rejected', clipReason(reason)) };
}

function rejectedResult(rejection: Rejection): NodePreview {
  return bareResult(isLasting(rejection) ? 'rejected' : 'excluded', rejection.message);
}

function problemOf(error: unknown): Pick<NodePreview, 'result' | 'reason' | 'output'> {
  const { message, output } = stepError(error);
  return { result: 'failed', reason: clipReason(message), output: clipOutput(output) };
}

function clipChanges(changes: Preview['changes']): NodePreview['changes'] {
  let room = dryRunLimits.diffCharacters;
  const listed = shallowest(changes, dryRunLimits.changes);
  return listed.map(({ path, type, diff = '', note }) => {
    const shown = { path: path.slice(-dryRunLimits.pathCharacters), type };
    if (diff.length > room) return { ...shown, note: 'too many changed lines to show' };
    room -= diff.length;
    return { ...shown, diff: diff || undefined, note: note && clipReason(note) };
  });
}

/**
 * Returns up to `limit` changes with the least deeply nested paths, in their original order.
 * Otherwise, files deep inside `node_modules` would crowd out the app's own files.
 */
function shallowest(changes: Preview['changes'], limit: number): Preview['changes'] {
  const ranked = changes.map((change) => ({ change, depth: change.path.split('/').length }));
  const kept = new Set(ranked.toSorted((one, other) => one.depth - other.depth).slice(0, limit));
  return ranked.filter((each) => kept.has(each)).map(({ change }) => change);
}

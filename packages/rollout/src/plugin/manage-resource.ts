import { unsupportedData } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import type { ContentStore } from '../content/content-store.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import type { RolloutKind } from '../protocol/kind.js';
import { manifestOf, type VersionSpec } from '../protocol/spec.js';
import type { Overlap, Resource, StepContext } from '../resource/resource.js';
import { problemWith } from './validate.js';

/**
 * Adapts a plugin's resource to the engine by adding defaults, content validation and file access.
 */
export function manageResource(
  resource: Resource,
  kind: RolloutKind,
  content: Pick<ContentStore, 'files' | 'prune'>,
): ManagedResource {
  function stepFor(spec: VersionSpec | undefined, step: EngineStep): StepContext {
    const { signal, sources, enter } = step;
    return {
      ...step,
      async fetchFiles({ isListOnly } = {}) {
        const manifest = manifestOf(spec);
        if (manifest === undefined) throw new TserfError('INVALID', 'the spec has no manifest');
        const files = content.files(manifest);
        const onProgress = (fraction: number) => enter(`fetching ${Math.floor(100 * fraction)} %`);
        await files.fetch({ from: sources, signal, isListOnly, onProgress });
        return files;
      },
    };
  }

  async function verify(spec: VersionSpec, signal: AbortSignal): Promise<string | undefined> {
    const step = stepFor(spec, { signal, sources: [], enter: () => {} });
    return resource.verify?.(spec, step);
  }

  async function migrate(spec: VersionSpec, step: EngineStep): Promise<void> {
    await resource.migrate?.(spec, stepFor(spec, step));
  }

  async function startCompanions(spec: VersionSpec, step: EngineStep): Promise<void> {
    await resource.startCompanions?.(spec, stepFor(spec, step));
  }

  async function stop(signal: AbortSignal): Promise<void> {
    await resource.stop?.(signal);
  }

  function manageOverlap(overlap: Overlap): ManagedResource['overlap'] {
    return {
      plan: (spec) => overlap.plan(spec),
      startSpare: (spec, port, step) => overlap.startSpare(spec, port, stepFor(spec, step)),
      restoreSpare: (spec, port, step) => overlap.restoreSpare(spec, port, stepFor(spec, step)),
      switchTo: (port, step) => overlap.switchTo(port, stepFor(undefined, step)),
      switchBack: (port, step) => overlap.switchBack(port, stepFor(undefined, step)),
      get spare() {
        return overlap.spare;
      },
      stopSpare: (signal) => overlap.stopSpare(signal),
    };
  }

  return {
    async refuses(spec) {
      // Otherwise, a plugin in plain JavaScript would find out in the middle of a rollback.
      if (typeof resource.restore !== 'function') return "its resource has no 'restore' function";
      const problem = await problemWith(kind.content, spec.content);
      if (problem !== undefined) return `invalid spec content: ${problem}`;
      return resource.refuses?.(spec);
    },
    async unsupported({ content }, node) {
      const schema = resource.knownContent ?? kind.content;
      if (schema === undefined) return undefined;
      // The engine adds the manifest, so a kind doesn't have to declare it.
      const { manifest: _, ...own } = content;
      const data = (await problemWith(schema, own)) === undefined ? own : content;
      return unsupportedData(node, schema, data, "the version's content");
    },
    async prepare(spec, engineStep) {
      const step = stepFor(spec, engineStep);
      if (resource.prepare !== undefined) await resource.prepare(spec, step);
      else if (manifestOf(spec) !== undefined) await step.fetchFiles();
    },
    get migrate() {
      return resource.migrate && migrate;
    },
    hasMigration: (content) => resource.hasMigration?.(content) ?? true,
    activate: async (spec, step) => resource.activate(spec, stepFor(spec, step)),
    restore: async (spec, step) => resource.restore(spec, stepFor(spec, step)),
    start: async (spec, step) => resource.start?.(spec, stepFor(spec, step)),
    get startCompanions() {
      return resource.startCompanions && startCompanions;
    },
    get stop() {
      return resource.stop && stop;
    },
    confirm: async (spec) => resource.confirm?.(spec),
    get service() {
      return resource.service;
    },
    get health() {
      return resource.health;
    },
    get companions() {
      return resource.companions;
    },
    get drainMs() {
      return resource.drainMs;
    },
    get port() {
      return resource.port;
    },
    get overlap() {
      return resource.overlap && manageOverlap(resource.overlap);
    },
    async prune(specs) {
      try {
        await resource.prune?.(specs);
      } finally {
        await content.prune();
      }
    },
    find: async (version) => resource.find?.(version),
    ...(resource.isEmpty && { isEmpty: async () => resource.isEmpty?.() }),
    difference: async (spec) => resource.difference?.(spec),
    ...(resource.verify && { verify }),
    describeUndo: async (spec) => resource.describeUndo?.(spec),
    warning: async () => resource.warning?.(),
    preview: async (spec, step) => resource.preview?.(spec, stepFor(spec, step)),
    ...(resource.isStale && {
      isStale: async (spec: VersionSpec) => (await resource.isStale?.(spec)) ?? false,
    }),
  };
}

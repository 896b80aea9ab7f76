import type { ContentStore } from '../content/content-store.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import type { RolloutKind } from '../protocol/kind.js';
import { fileOf, type Spec } from '../protocol/spec.js';
import type { AcceptedSpec, Resource, StepContext } from '../resource/resource.js';
import { problemWith } from './validate.js';

/** Adapts a plugin's resource to the engine: adds the defaults, the check of the content, and its files. */
export function manageResource(
  resource: Resource,
  kind: RolloutKind,
  files: Pick<ContentStore, 'fetch' | 'prune'>,
): Required<Omit<ManagedResource, 'isEmpty'>> & Pick<ManagedResource, 'isEmpty'> {
  // Specs without content only stop the management, and reach no step.
  const accepted = (spec: Spec) => spec as AcceptedSpec;

  function stepFor(spec: Spec | undefined, step: EngineStep): StepContext {
    const { signal, sources, enter } = step;
    async function fetchFile(): Promise<string> {
      const file = fileOf(spec);
      if (file === undefined) throw new Error('the spec has no file');
      const onProgress = (bytes: number) =>
        enter(`fetching ${Math.floor((100 * bytes) / Math.max(1, file.sizeBytes))} %`);
      return files.fetch(file, { from: sources, signal, onProgress });
    }
    return { ...step, fetchFile };
  }

  return {
    async refuses(spec) {
      if (spec.content === undefined) return 'the spec has no content';
      const problem = await problemWith(kind.content, spec.content);
      if (problem !== undefined) return `this node cannot read the spec: ${problem}`;
      return resource.refuses?.(accepted(spec));
    },
    async prepare(spec, engineStep) {
      const step = stepFor(spec, engineStep);
      if (resource.prepare !== undefined) await resource.prepare(accepted(spec), step);
      else if (fileOf(spec) !== undefined) await step.fetchFile();
    },
    activate: async (spec, step) => resource.activate(spec && accepted(spec), stepFor(spec, step)),
    start: async (spec, step) => resource.start?.(spec && accepted(spec), stepFor(spec, step)),
    get service() {
      return resource.service;
    },
    get health() {
      return resource.health;
    },
    get drainMs() {
      return resource.drainMs;
    },
    async prune(specs) {
      await resource.prune?.(specs);
      await files.prune();
    },
    find: async (version) => resource.find?.(version),
    ...(resource.isEmpty && { isEmpty: async () => (await resource.isEmpty?.()) ?? false }),
    difference: async (spec) => resource.difference?.(accepted(spec)),
    isStale: async (spec) => (await resource.isStale?.(accepted(spec))) ?? false,
  };
}

// Bundles the engine worker into a single string, for the @tserf/core build and for unit tests.
// Identifiers aren't minified, so that stack traces stay readable.
import { build } from 'esbuild';

/**
 * Returns the source of a module that replaces `engine/thread/engine-program`.
 *
 * @param {string} entryPoint The path of `engine-thread.ts`, or of its compiled form.
 */
export async function engineProgramModule(entryPoint) {
  const { outputFiles } = await build({
    entryPoints: [entryPoint],
    bundle: true,
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    minifyWhitespace: true,
    minifySyntax: true,
    write: false,
  });

  // Node's compile cache covers modules but not a worker's eval'd source, so this loader compiles
  // the bundle as a module. The loader avoids `require`, because some flags make Node evaluate the
  // loader itself as an ES module. It flushes the cache immediately, because the agent may be
  // killed.
  const starter = `
  const Module = process.getBuiltinModule('node:module');
  const { workerData } = process.getBuiltinModule('node:worker_threads');
  if (workerData.compileCache) Module.enableCompileCache(workerData.compileCache);
  new Module('tserf-engine')._compile(${JSON.stringify(outputFiles[0]?.text)}, 'tserf-engine.cjs');
  Module.flushCompileCache?.();`;
  return `export const engineProgram = ${JSON.stringify(starter)};\n`;
}

// Bundles the engine's thread into one text, for the build of @tserf/core and for unit tests. Names are kept for readable stack traces.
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
    target: 'node20.19',
    minifyWhitespace: true,
    minifySyntax: true,
    write: false,
  });

  // Node can keep modules in compiled form, but not the text of a thread. So the text loads the program as a module. It uses no
  // `require`, because some options make Node run the text as an ES module. An agent may be killed, so the thread saves the
  // compiled form at once.
  const starter = `
  const Module = process.getBuiltinModule('node:module');
  const { workerData } = process.getBuiltinModule('node:worker_threads');
  if (workerData.compileCache) Module.enableCompileCache(workerData.compileCache);
  new Module('tserf-engine')._compile(${JSON.stringify(outputFiles[0]?.text)}, 'tserf-engine.cjs');
  Module.flushCompileCache?.();`;
  return `export const engineProgram = ${JSON.stringify(starter)};\n`;
}
